package released

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
)

var (
	subcommand = regexp.MustCompile(`^  ([a-z][a-z-]*)  +[A-Z]`)
	flag       = regexp.MustCompile(`^  (?:-[a-z], |    )?--([a-z0-9-]+)(?: ([a-z0-9]+))?(?:  +(.*))?$`)
	continued  = regexp.MustCompile(`^ {6,}(\S.*)$`)
	byDefault  = regexp.MustCompile(`\(default (.*)\)$`)
	variable   = regexp.MustCompile(`DYNAMO_[A-Z_]+`)
	exitCode   = regexp.MustCompile(`(?m)^  (\d+)  `)
)

// Commands lists the commands of the program, their flags with types, defaults and environment variables, and the exit
// codes.
func Commands(ctx context.Context, program, _ string) (Features, error) {
	o := Features{}
	if err := o.command(ctx, program, "dynamo"); err != nil {
		return nil, err
	}
	codes, err := Run(ctx, program, "exit-codes")
	for _, code := range exitCode.FindAllStringSubmatch(codes, -1) {
		o.add("commands", "exit code "+code[1])
	}
	return o, err
}

// command adds a command with its flags, and its subcommands.
func (o Features) command(ctx context.Context, program, path string) error {
	help, err := Run(ctx, program, append(strings.Fields(path)[1:], "--help")...)
	if err != nil {
		return err
	}
	o.add("commands", path)
	_, lists, _ := strings.Cut(help, "\nUsage:\n") // the commands are in groups, or in one list in older releases
	for line := range strings.Lines(lists) {
		if name := subcommand.FindStringSubmatch(line); name != nil && name[1] != "help" {
			if err := o.command(ctx, program, path+" "+name[1]); err != nil {
				return err
			}
		}
	}
	o.add("commands", flags(path, section(help, "Flags:"))...)
	return nil
}

// section returns the lines below a heading in the help of a command.
func section(help, heading string) []string {
	_, below, _ := strings.Cut(help, "\n"+heading+"\n")
	below, _, _ = strings.Cut(below, "\n\n")
	return strings.Split(below, "\n")
}

// flags returns a line for each flag. The line does not depend on the width of the help.
func flags(path string, lines []string) (out []string) {
	for i := 0; i < len(lines); i++ {
		f := flag.FindStringSubmatch(lines[i])
		if f == nil {
			continue
		}
		text := []string{f[3]}
		for ; i+1 < len(lines) && continued.MatchString(lines[i+1]); i++ {
			text = append(text, strings.TrimSpace(lines[i+1]))
		}
		name, usage := path+" --"+f[1], strings.Join(text, " ")
		line := name
		if f[2] != "" {
			line += " " + f[2]
		}
		if value := byDefault.FindStringSubmatch(usage); value != nil {
			line += " = " + value[1]
		}
		out = append(out, line)
		if f[2] == "size" { // it also takes each integer
			out = append(out, strings.Replace(line, name+" size", name+" int", 1))
		}
		for _, v := range variable.FindAllString(usage, -1) {
			out = append(out, name+" from "+v)
		}
	}
	return out
}

// stopped is the state of scripts/commands.txt in which no node runs.
const stopped = "the node has stopped"

// Outputs lists the exit codes and the output of the command lines in scripts/commands.txt. They run in the folder,
// which is empty.
func Outputs(ctx context.Context, program, folder string) (Features, error) {
	steps, err := readScript("commands.txt", "the node serves", stopped)
	if err != nil {
		return nil, err
	}
	n, err := StartAlone(ctx, program, folder, "--engine", "pebble")
	if err != nil {
		return nil, err
	}
	defer n.Close()
	o, known := Features{}, map[string]string{"{addr}": n.Addr}
	running := true
	for _, s := range steps {
		if running && s.state == stopped {
			running = false
			if err := n.Stop(ctx); err != nil {
				return nil, err
			}
		}
		if err := o.commandLine(ctx, program, folder, known, &s); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// commandLine runs a command line and adds its results. known has what it may use, by its name in braces.
func (o Features) commandLine(ctx context.Context, program, folder string, known map[string]string, s *step) error {
	line, input, _ := strings.Cut(s.text, " < ")
	ctx, cancel := context.WithTimeout(ctx, patience) // a command that does not end has another exit code
	defer cancel()
	cmd := command(ctx, program, []string{"DYNAMO_ADDR=" + known["{addr}"]}, wordsOf(line, known)...)
	cmd.Dir, cmd.Stdin = folder, strings.NewReader(input)
	out, err := cmd.Output()
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		return err
	}
	name := "dynamo " + s.name + ": "
	o.add("output", fmt.Sprintf("%sexit code %d", name, cmd.ProcessState.ExitCode()))
	values := jsonValues(out)
	for _, value := range values {
		o.fields("output", name, value)
		if token, ok := value["context"].(string); ok && token != "" {
			known["{context}"] = token
		}
		if version, ok := value["version"].(string); ok {
			known["{version}"] = version
		}
	}
	if len(values) == 0 && s.mark != '~' {
		o.add("output", fmt.Sprintf("%sprints %q", name, out))
	}
	return nil
}

// jsonValues returns the JSON objects in some output, or nothing if it is something else.
func jsonValues(text []byte) (values []map[string]any) {
	for all := json.NewDecoder(bytes.NewReader(text)); all.More(); {
		var value map[string]any
		if err := all.Decode(&value); err != nil {
			return nil
		}
		values = append(values, value)
	}
	return values
}
