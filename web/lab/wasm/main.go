//go:build js && wasm

// Command wasm runs the laboratory in a browser. worker.ts calls the two functions that it defines.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"syscall/js"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/lab"
)

// reply is the answer to a request; protocol.ts has both.
type reply struct {
	View    *lab.View `json:"view,omitempty"`
	Link    string    `json:"link,omitempty"`
	New     bool      `json:"new"`
	Problem string    `json:"problem,omitempty"`
}

// server has the session of the page.
type server struct {
	commit  string
	session *lab.Session // nil until a script is loaded
}

func main() {
	debug.SetGCPercent(400) // the simulator allocates a lot and keeps little
	s := &server{commit: js.Global().Get("labCommit").String()}
	js.Global().Set("labHandle", js.FuncOf(func(_ js.Value, args []js.Value) any { return s.handle(args[0]) }))
	js.Global().Set("labPrepare", js.FuncOf(func(js.Value, []js.Value) any { return s.session != nil && s.session.Prepare() }))
	select {}
}

// handle executes a request, and returns the reply as JSON.
func (s *server) handle(request js.Value) string {
	var r reply
	var before *lab.Script
	if s.session != nil {
		before = s.session.Script()
	}
	if err := s.execute(request); err != nil {
		r.Problem = err.Error()
	}
	if s.session != nil {
		s.session.Routine = request.Get("routine").Bool()
		r.New = s.session.Script() != before
		key := request.Get("key").String()
		if r.New {
			key = "" // the visitor has chosen it in the previous cluster
		}
		r.View, r.Link = s.session.View(key), s.session.Script().Link(s.commit)
	}
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // a reply has only strings and finite numbers
	}
	return string(text)
}

func (s *server) execute(request js.Value) error {
	command := request.Get("command").String()
	switch {
	case command == "load":
		script, err := lab.Parse(request.Get("text").String())
		if err == nil {
			s.session = lab.NewSession(script)
		}
		return err
	case command == "open":
		return s.open(request.Get("text").String())
	case s.session == nil:
		return errors.New("no cluster runs yet")
	}
	switch command {
	case "do":
		return s.session.Do(request.Get("text").String())
	case "drop":
		s.session.DropLater()
	case "play":
		s.session.Play(time.Duration(request.Get("milliseconds").Float()*float64(time.Millisecond)), request.Get("speed").Float())
	case "forward":
		s.session.Forward()
	case "back":
		s.session.Back()
	case "goto":
		s.session.GoTo(request.Get("actions").Int())
	case "finish":
		s.session.Finish()
	}
	return nil
}

// open loads the script of a link. It does so even if the link is from another commit, and says that in its error.
func (s *server) open(link string) error {
	script, commit, err := lab.ParseLink(link)
	if err != nil {
		return fmt.Errorf("the link cannot be played: %w", err)
	}
	s.session = lab.NewSession(script)
	if commit != s.commit {
		return fmt.Errorf("the link is from commit %q, and this page from %q, so the run may differ", commit, s.commit)
	}
	return nil
}
