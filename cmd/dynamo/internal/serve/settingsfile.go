package serve

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// maxSettingsBytes limits the size of a settings file. All settings with their comments
// need about 10 KiB, so a larger file is a mistake.
const maxSettingsBytes = 1 << 20

// setting is a setting from the file or the environment.
type setting struct {
	name string
	text string // as written in the file, in the format of the flag
	list bool   // text has several values, separated by commas
	line int    // line in the file; 0 if it is not from a file
	err  error  // why the value is invalid
}

// errNested means that a setting has nested settings.
var errNested = errors.New("nested settings are not supported; write each setting on its own line, with the name of its flag")

// errorf returns an error about the setting, with its line in the file.
func (s *setting) errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if s.line > 0 {
		return fmt.Errorf("line %d: %w", s.line, err)
	}
	return err
}

// readFile returns the settings in a YAML file. It keeps the text of each value as it is in
// the file, because YAML would read the name 010 as the number 8.
func readFile(path string) ([]setting, error) {
	raw, err := readSettings(path)
	if err != nil {
		return nil, err
	}
	text, err := textfile.DecodeWhole(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	root, err := parseSettings(text)
	if err != nil {
		return nil, fmt.Errorf("%s is not a settings file, which has lines such as 'request-timeout: 300ms': %w", path, err)
	}
	return settingsOf(root), nil
}

// readSettings returns the content of a settings file.
func readSettings(path string) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no file %s", path)
	}
	if err != nil {
		return nil, fmt.Errorf("open the settings file: %w", err)
	}
	defer func() { _ = f.Close() }() // after reading only
	raw, err := io.ReadAll(io.LimitReader(f, maxSettingsBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the settings file: %w", err)
	}
	if len(raw) > maxSettingsBytes {
		return nil, fmt.Errorf("%s has more than %d bytes, so it is not a settings file", path, maxSettingsBytes)
	}
	return raw, nil
}

// parseSettings returns the YAML mapping of names to values.
func parseSettings(text string) (*yamlv3.Node, error) {
	in := yamlv3.NewDecoder(strings.NewReader(text))
	var doc yamlv3.Node
	if err := in.Decode(&doc); errors.Is(err, io.EOF) {
		return &doc, nil // the file has only comments
	} else if err != nil {
		return nil, explainYAML(err, text)
	}
	if err := checkEnd(in, text); err != nil {
		return nil, err
	}
	root := doc.Content[0]
	if root.Kind != yamlv3.MappingNode && !isNull(root) {
		return nil, fmt.Errorf("line %d: a setting must begin with its name, a colon and a space", root.Line)
	}
	return root, nil
}

// checkEnd returns an error if the file has a second document, because its settings would
// be ignored.
func checkEnd(in *yamlv3.Decoder, text string) error {
	var next yamlv3.Node
	switch err := in.Decode(&next); {
	case errors.Is(err, io.EOF):
		return nil
	case err != nil:
		return explainYAML(err, text)
	case isNull(next.Content[0]): // the file ends with ---
		return nil
	}
	return fmt.Errorf("line %d: a second document begins after ---; put all settings into one document", next.Content[0].Line)
}

// yamlLine matches the prefix of an error of the YAML parser, with the line if there is
// one.
var yamlLine = regexp.MustCompile(`^yaml: (?:line (\d+): )?`)

// explainYAML returns an error of the YAML parser with the line of the fault. If a tab is
// the cause, the error says so.
func explainYAML(err error, text string) error {
	found := yamlLine.FindStringSubmatch(err.Error())
	if found == nil {
		return err
	}
	why := strings.TrimPrefix(err.Error(), found[0])
	line, _ := strconv.Atoi(found[1]) // 0 if there is none, which means the first line
	if strings.HasPrefix(why, "did not find expected") {
		line++ // in these errors the parser counts lines from 0
	}
	lines := strings.Split(strings.TrimRight(text, "\r\n"), "\n")
	line = min(max(line, 1), len(lines))
	for i, content := range lines[line-1:] {
		if i < 2 && strings.HasPrefix(content, "\t") { // the error may have the line before the tab
			return fmt.Errorf("line %d: the line begins with a tab; begin it with the name of the setting, or indent it with spaces", line+i)
		}
	}
	return fmt.Errorf("line %d: %s", line, why)
}

// settingsOf returns the settings in a YAML mapping.
func settingsOf(root *yamlv3.Node) []setting {
	settings := make([]setting, 0, len(root.Content)/2)
	lines := make(map[string]int)
	for i := 0; i+1 < len(root.Content); i += 2 {
		s := setting{name: root.Content[i].Value, line: root.Content[i].Line}
		s.err = s.take(root.Content[i+1])
		if before, ok := lines[s.name]; ok {
			s.err = fmt.Errorf("this setting is already on line %d", before)
		}
		lines[s.name] = s.line
		settings = append(settings, s)
	}
	return settings
}

// take sets the value of the setting.
func (s *setting) take(value *yamlv3.Node) (err error) {
	if value.Kind == yamlv3.AliasNode {
		value = value.Alias
	}
	if value.Kind != yamlv3.SequenceNode {
		s.text, err = textOf(value)
		return err
	}
	items := make([]string, len(value.Content))
	for i, item := range value.Content {
		if items[i], err = textOf(item); err != nil {
			return err
		}
	}
	s.text, s.list = strings.Join(items, ","), len(items) != 1
	return nil
}

// textOf returns the text of a value as it is in the file.
func textOf(value *yamlv3.Node) (string, error) {
	if value.Kind == yamlv3.AliasNode {
		value = value.Alias
	}
	switch {
	case value.Kind == yamlv3.MappingNode:
		return "", errNested
	case value.Kind == yamlv3.SequenceNode:
		return "", errors.New("a list in a list is not supported")
	case isNull(value):
		return "", errors.New(`the value is missing; remove the line to use the default, or write "" for an empty string`)
	case value.ShortTag() == "!!binary": // --print-config prints a path that is not UTF-8 like this
		text, err := base64.StdEncoding.DecodeString(value.Value)
		return string(text), err
	}
	return value.Value, nil
}

// isNull reports whether a YAML value is null.
func isNull(n *yamlv3.Node) bool { return n.Kind == yamlv3.ScalarNode && n.ShortTag() == "!!null" }
