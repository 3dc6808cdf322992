package bugedit

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

//go:embed bugs/*.yaml
var recordFiles embed.FS

// Record describes a seeded bug. The files in the folder bugs have these fields in lower case.
type Record struct {
	Name    bug.Bug
	Mistake string
	Search  *Search // nil: random runs seldom find the bug, so a scenario must turn it on
	Edits   []Edit
}

// Search says how the simulator must find a bug in random runs. Most kinds of plans last one hour.
type Search struct {
	Plans    string // the kind of plans, as TestSeededBugs names them; empty: the usual ones
	Seeds    uint64 // each checker must find the bug with a seed below this number
	Checkers []string
	First    []uint64 // seeds that have found it, which are tried first
}

// Order returns the seeds in the order in which they are tried.
func (s *Search) Order() []uint64 {
	all := slices.Clone(s.First)
	for seed := range s.Seeds {
		if !slices.Contains(s.First, seed) {
			all = append(all, seed)
		}
	}
	return all
}

// Edit changes a function. It has one of the fields from Start to Skip, which edit.go explains.
type Edit struct {
	In string // the package below internal, and the function: "machine/guarded.Machine.store"

	Start, Condition, Before, After, Replace, Skip string

	Code string // for all but Start and Skip
}

func (e *Edit) change() (change, error) {
	switch {
	case e.Start != "":
		return atStart(e.Start), nil
	case e.Skip != "":
		return skip(e.Skip), nil
	case e.Code == "":
		return nil, errors.New("an edit needs start, skip or code")
	case e.Condition != "":
		return condition(e.Condition, e.Code), nil
	case e.Before != "":
		return before(e.Before, e.Code), nil
	case e.After != "":
		return after(e.After, e.Code), nil
	case e.Replace != "":
		return replace(e.Replace, e.Code), nil
	}
	return nil, errors.New("code needs condition, before, after or replace")
}

// Records returns the records of all seeded bugs.
func Records() (all []Record, err error) {
	paths, err := fs.Glob(recordFiles, "bugs/*.yaml")
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		content, err := recordFiles.ReadFile(path)
		if err != nil {
			return nil, err
		}
		decoder := yaml.NewDecoder(bytes.NewReader(content))
		decoder.KnownFields(true)
		var records []Record
		if err := decoder.Decode(&records); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, records...)
	}
	return all, nil
}

// allEdits returns the edits by the folders of their packages, from the root of the repository.
func allEdits() (map[string][]edit, error) {
	records, err := Records()
	if err != nil {
		return nil, err
	}
	all := map[string][]edit{
		// A test must find a bug by its effect on clients, and not by an assertion beside the rule.
		"internal/model/invariant": {{anyBug, "broken", atStart("return")}},
	}
	for _, r := range records {
		for _, e := range r.Edits {
			c, err := e.change()
			if err != nil {
				return nil, fmt.Errorf("the seeded bug %s: %w", r.Name, err)
			}
			folder, function, _ := strings.Cut("internal/"+e.In, ".")
			all[folder] = append(all[folder], edit{r.Name, function, c})
		}
	}
	return all, nil
}

// CheckLog returns an error unless the tests have turned on all bugs, and no unknown ones. log is the file of bug.LogVariable.
func CheckLog(log string) error {
	records, err := Records()
	problems := []error{err}
	names := strings.Fields(log)
	for _, r := range records {
		if !slices.Contains(names, string(r.Name)) {
			problems = append(problems, fmt.Errorf("no test has turned on the seeded bug %s; give it a scenario or a search", r.Name))
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == string(r.Name) })
	}
	for _, name := range names {
		problems = append(problems, fmt.Errorf("a test has turned on the seeded bug %s, which has no record", name))
	}
	return errors.Join(problems...)
}
