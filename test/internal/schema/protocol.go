package schema

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/dynamo-kv/dynamo/api/dynamo/v1"               // registers kv.proto
	_ "github.com/dynamo-kv/dynamo/internal/net/transport/wire" // registers peer.proto
)

// folder is the path before the names of this module's protobuf files.
const folder = "dynamo/"

// Protocol lists the messages and services of clients and of nodes, with a line for each field, value of an enum and
// method. Lines are written as in a .proto file. They have everything on which the encoding, the JSON and generated
// code depend.
func Protocol() (lines []string) {
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		if strings.HasPrefix(f.Path(), folder) {
			lines = append(lines, linesOf(f)...)
		}
		return true
	})
	return lines
}

// linesOf returns the lines of a file.
func linesOf(f protoreflect.FileDescriptor) []string {
	lines := []string{fmt.Sprintf("file %s: package %s", f.Path(), f.Package())}
	lines = append(lines, enums(f.Enums())...)
	lines = append(lines, messages(f.Messages())...)
	for i := range f.Services().Len() {
		s := f.Services().Get(i)
		lines = append(lines, "service "+string(s.FullName()))
		for i := range s.Methods().Len() {
			m := s.Methods().Get(i)
			lines = append(lines, fmt.Sprintf("service %s: rpc %s(%s) returns (%s)", s.FullName(), m.Name(),
				streamed(m.IsStreamingClient(), m.Input()), streamed(m.IsStreamingServer(), m.Output())))
		}
	}
	return lines
}

func streamed(stream bool, message protoreflect.MessageDescriptor) string {
	if stream {
		return "stream " + string(message.FullName())
	}
	return string(message.FullName())
}

func enums(all protoreflect.EnumDescriptors) (lines []string) {
	for i := range all.Len() {
		e := all.Get(i)
		for i := range e.Values().Len() {
			v := e.Values().Get(i)
			lines = append(lines, fmt.Sprintf("enum %s: %s = %d", e.FullName(), v.Name(), v.Number()))
		}
	}
	return lines
}

func messages(all protoreflect.MessageDescriptors) (lines []string) {
	for i := range all.Len() {
		m := all.Get(i)
		if m.IsMapEntry() {
			continue // its map has a line
		}
		lines = append(lines, "message "+string(m.FullName()))
		for i := range m.Fields().Len() {
			lines = append(lines, "message "+string(m.FullName())+": "+field(m.Fields().Get(i)))
		}
		lines = append(lines, enums(m.Enums())...)
		lines = append(lines, messages(m.Messages())...)
	}
	return lines
}

// field returns a field as in a .proto file, with the name that it has in JSON.
func field(f protoreflect.FieldDescriptor) string {
	typ, group := typeOf(f), ""
	switch {
	case f.IsMap():
		typ = fmt.Sprintf("map<%s, %s>", typeOf(f.MapKey()), typeOf(f.MapValue()))
	case f.Cardinality() != protoreflect.Optional:
		typ = f.Cardinality().String() + " " + typ
	case f.HasOptionalKeyword():
		typ = "optional " + typ
	case f.ContainingOneof() != nil:
		group = fmt.Sprintf(" in oneof %s", f.ContainingOneof().Name())
	}
	return fmt.Sprintf("%s %s = %d%s, JSON name %s", typ, f.Name(), f.Number(), group, f.JSONName())
}

func typeOf(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Enum() != nil:
		return string(f.Enum().FullName())
	case f.Message() != nil:
		return string(f.Message().FullName())
	}
	return f.Kind().String()
}
