package schema

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// TestProtocolHasAllFiles checks that Protocol lists each .proto file of the module.
func TestProtocolHasAllFiles(t *testing.T) {
	lines := Protocol()
	files := 0
	err := fs.WalkDir(os.DirFS("../../../api"), ".", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".proto") {
			files++
			if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "file "+path+":") }) {
				t.Errorf("api/%s is missing; import the package of its generated code in protocol.go", path)
			}
		}
		return err
	})
	if err != nil || files == 0 {
		t.Errorf("found %d files: %v", files, err)
	}
}

// TestProtocolShowsBreakingChanges makes changes that break clients or nodes of another release. Each must remove a
// line. The names are those of buf's rules for the encoding, for JSON and for generated code.
func TestProtocolShowsBreakingChanges(t *testing.T) {
	for rule, change := range map[string]func(*descriptorpb.FileDescriptorProto){
		"FILE_SAME_PACKAGE": func(f *descriptorpb.FileDescriptorProto) {
			f.Package = new("shop.v2")
			f.Service[0].Method[0].InputType, f.Service[0].Method[0].OutputType = new(".shop.v2.Query"), new(".shop.v2.Item")
		},
		"MESSAGE_NO_DELETE":    func(f *descriptorpb.FileDescriptorProto) { f.MessageType = f.MessageType[:2] },
		"FIELD_NO_DELETE":      func(f *descriptorpb.FileDescriptorProto) { f.MessageType[0].Field = f.MessageType[0].Field[1:] },
		"FIELD_SAME_NAME":      onField(func(f *descriptorpb.FieldDescriptorProto) { f.Name = new("label") }),
		"FIELD_SAME_JSON_NAME": onField(func(f *descriptorpb.FieldDescriptorProto) { f.JsonName = new("label") }),
		"FIELD_SAME_NUMBER":    onField(func(f *descriptorpb.FieldDescriptorProto) { f.Number = new(int32(9)) }),
		"FIELD_SAME_TYPE": onField(func(f *descriptorpb.FieldDescriptorProto) {
			f.Type = descriptorpb.FieldDescriptorProto_TYPE_BYTES.Enum()
		}),
		"FIELD_SAME_CARDINALITY": onField(func(f *descriptorpb.FieldDescriptorProto) {
			f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
		}),
		"FIELD_SAME_ONEOF": func(f *descriptorpb.FileDescriptorProto) {
			f.MessageType[0].OneofDecl = []*descriptorpb.OneofDescriptorProto{{Name: new("one")}}
			f.MessageType[0].Field[0].OneofIndex = new(int32(0))
		},
		"ENUM_VALUE_NO_DELETE": func(f *descriptorpb.FileDescriptorProto) { f.EnumType[0].Value = f.EnumType[0].Value[:1] },
		"ENUM_VALUE_SAME_NAME": func(f *descriptorpb.FileDescriptorProto) { f.EnumType[0].Value[1].Name = new("BLUE") },
		"SERVICE_NO_DELETE":    func(f *descriptorpb.FileDescriptorProto) { f.Service = nil },
		"RPC_NO_DELETE":        func(f *descriptorpb.FileDescriptorProto) { f.Service[0].Method = nil },
		"RPC_SAME_REQUEST_TYPE": func(f *descriptorpb.FileDescriptorProto) {
			f.Service[0].Method[0].InputType = f.Service[0].Method[0].OutputType
		},
		"RPC_SAME_RESPONSE_TYPE": func(f *descriptorpb.FileDescriptorProto) {
			f.Service[0].Method[0].OutputType = f.Service[0].Method[0].InputType
		},
		"RPC_SAME_CLIENT_STREAMING": func(f *descriptorpb.FileDescriptorProto) { f.Service[0].Method[0].ClientStreaming = new(true) },
		"RPC_SAME_SERVER_STREAMING": func(f *descriptorpb.FileDescriptorProto) { f.Service[0].Method[0].ServerStreaming = new(true) },
	} {
		older, newer := shop(), shop()
		change(newer)
		if missing := lost(t, older, newer); len(missing) == 0 {
			t.Errorf("%s: no line is missing after a change against this rule", rule)
		}
	}
}

func onField(change func(*descriptorpb.FieldDescriptorProto)) func(*descriptorpb.FileDescriptorProto) {
	return func(f *descriptorpb.FileDescriptorProto) { change(f.MessageType[0].Field[0]) }
}

// TestProtocolAcceptsAdditions checks that additions remove no line.
func TestProtocolAcceptsAdditions(t *testing.T) {
	newer := shop()
	item := newer.MessageType[0]
	added := proto.CloneOf(item.Field[0])
	added.Name, added.JsonName, added.Number = new("size"), new("size"), new(int32(2))
	item.Field = append(item.Field, added)
	newer.EnumType[0].Value = append(newer.EnumType[0].Value, &descriptorpb.EnumValueDescriptorProto{Name: new("BLUE"), Number: new(int32(2))})
	newer.MessageType = append(newer.MessageType, &descriptorpb.DescriptorProto{Name: new("Order")})
	if missing := lost(t, shop(), newer); len(missing) > 0 {
		t.Errorf("missing after additions: %q", missing)
	}
}

// lost returns the lines of the older file that the newer one lacks.
func lost(t *testing.T, older, newer *descriptorpb.FileDescriptorProto) []string {
	t.Helper()
	var lines [2][]string
	for i, f := range []*descriptorpb.FileDescriptorProto{older, newer} {
		file, err := protodesc.NewFile(f, new(protoregistry.Files))
		if err != nil {
			t.Fatal(err)
		}
		lines[i] = linesOf(file)
	}
	return slices.DeleteFunc(lines[0], func(line string) bool { return slices.Contains(lines[1], line) })
}

// shop returns a small file with a message, an enum and a service.
func shop() *descriptorpb.FileDescriptorProto {
	return &descriptorpb.FileDescriptorProto{
		Name: new("shop/v1/shop.proto"), Package: new("shop.v1"), Syntax: new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{
			{Name: new("Item"), Field: []*descriptorpb.FieldDescriptorProto{{
				Name: new("name"), JsonName: new("name"), Number: new(int32(1)),
				Type: descriptorpb.FieldDescriptorProto_TYPE_STRING.Enum(), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
			}}},
			{Name: new("Query")},
			{Name: new("Shelf")},
		},
		EnumType: []*descriptorpb.EnumDescriptorProto{{Name: new("Colour"), Value: []*descriptorpb.EnumValueDescriptorProto{
			{Name: new("NONE"), Number: new(int32(0))}, {Name: new("RED"), Number: new(int32(1))},
		}}},
		Service: []*descriptorpb.ServiceDescriptorProto{{Name: new("Shop"), Method: []*descriptorpb.MethodDescriptorProto{{
			Name: new("Find"), InputType: new(".shop.v1.Query"), OutputType: new(".shop.v1.Item"),
		}}}},
	}
}
