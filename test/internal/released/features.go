package released

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

// Features lists the parts of a program that users can rely on, one on each line. The index is
// the name of the file that records the lines. A newer program must have all lines of an older
// one.
type Features map[string][]string

// add adds lines, without duplicates. The lines of a file are always sorted.
func (o Features) add(file string, lines ...string) {
	for _, line := range lines {
		if at, ok := slices.BinarySearch(o[file], line); !ok {
			o[file] = slices.Insert(o[file], at, line)
		}
	}
}

// fields adds the fields of a JSON value with their types. path is that of the value.
func (o Features) fields(file, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if !fieldName.MatchString(name) {
				name = "*"
			}
			o.fields(file, path+"."+name, field)
		}
	case []any:
		for _, element := range value {
			o.fields(file, path+"[]", element)
		}
		o.add(file, path+" list")
	case string:
		if isWord(path, value) {
			o.add(file, path+" "+value)
		}
		o.add(file, path+" text")
	case float64:
		o.add(file, path+" number")
	case bool:
		o.add(file, path+" bool")
	}
}

// fieldName matches names of fields, but not map keys that are actors, such as node~epoch.
var fieldName = regexp.MustCompile(`^[a-z0-9_]+$`)

// isWord reports whether the value of a field is one of a few words, on which programs rely.
func isWord(path, value string) bool {
	name := path[strings.LastIndexByte(path, '.')+1:]
	return slices.Contains([]string{"breaker", "code", "phase", "role", "state", "status", "type"}, name) &&
		!slices.Contains(passing(), value)
}

// passing returns the words for states that soon pass, so that answers have them only sometimes.
func passing() []string {
	return []string{"copying", "half-open", "joining", "moved", "open", "suspected"}
}

// command returns a command of the program. Its environment has these variables, no other settings of nodes, no
// folder for a profile, and a fixed TMPDIR, because the program prints some paths.
func command(ctx context.Context, program string, env []string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = slices.Concat(procs.Environment(), []string{"TMPDIR=/tmp", "HOME=", "XDG_CONFIG_HOME=", "AppData="}, env)
	return cmd
}

// Run runs a command of the program and returns its output.
func Run(ctx context.Context, program string, args ...string) (string, error) {
	return compiled.Output(command(ctx, program, nil, args...))
}

// ReadFeatures reads all lists of a folder.
func ReadFeatures(folder string) (Features, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*.txt"))
	if err != nil {
		return nil, err
	}
	o := Features{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		o.add(strings.TrimSuffix(filepath.Base(file), ".txt"), strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")...)
	}
	return o, nil
}

// Write writes each list into a file of a folder.
func (o Features) Write(folder string) error {
	for file, lines := range o {
		if err := os.WriteFile(filepath.Join(folder, file+".txt"), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Merge adds all lines of other.
func (o Features) Merge(other Features) {
	for file, lines := range other {
		o.add(file, lines...)
	}
}

// Common returns the lines that both have.
func (o Features) Common(other Features) Features {
	both := Features{}
	for file, lines := range o {
		both[file] = without(lines, without(lines, other[file]))
	}
	return both
}

// Has reports whether a list has a line.
func (o Features) Has(file, line string) bool {
	_, ok := slices.BinarySearch(o[file], line)
	return ok
}

// Lost describes each line that an older program had and this one lacks, except for intended changes.
func (o Features) Lost(older Features) (lost []string) {
	for _, file := range slices.Sorted(maps.Keys(older)) {
		gone, added := without(older[file], o[file]), without(o[file], older[file])
		for _, line := range gone {
			if IntendedChanges()[line] != "" {
				continue
			}
			text := fmt.Sprintf("%s (testdata/%s.txt)", line, file)
			if now := about(subjectOf(line), added); len(now) == 1 && len(about(subjectOf(line), gone)) == 1 {
				text += "; now it is: " + now[0]
			}
			lost = append(lost, text)
		}
	}
	return lost
}

// without returns the lines that are not in other.
func without(lines, other []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, ok := slices.BinarySearch(other, line)
		return ok
	})
}

// about returns the lines about a subject.
func about(subject string, lines []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return subjectOf(line) != subject })
}

// subjectOf returns the part of a line before its first value.
func subjectOf(line string) string {
	for _, mark := range []string{": ", " = "} {
		if subject, _, ok := strings.Cut(line, mark); ok {
			return subject
		}
	}
	return line
}
