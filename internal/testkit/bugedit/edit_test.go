package bugedit

import (
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestEditsNestAndKeepTheirLines(t *testing.T) {
	const source = `package p

func (q *queue[T]) push(a, b bool) {
	if a &&
		b {
		q.grow()
	}
	q.add() // a comment
}
`
	const want = `package p` + bugImport + `

func (q *queue[T]) push(a, b bool) { if seededbug.Any() { return };
	if (seededbug.On("1") && (true) || !seededbug.On("1") && ((seededbug.On("2") && (b) || !seededbug.On("2") && (a)) &&
		b)) {
		if seededbug.On("3") { q.shrink() } else { q.grow() }
	}
	if seededbug.On("5") { x() }; if seededbug.On("4") {  } else { q.add() }; if seededbug.On("6") { y() } // a comment
}
`
	repository := fstest.MapFS{
		"p/queue.go":      {Data: []byte(source)},
		"p/queue_test.go": {Data: []byte(source)},
		"p/other.go":      {Data: []byte("package p\n\nfunc push() {}\n")},
	}
	got, err := editPackage(repository, "p", []edit{
		{anyBug, "queue.push", atStart("return")},
		{"1", "queue.push", condition("a && b", "true")},
		{"2", "queue.push", condition("a", "b")},
		{"3", "queue.push", replace("q.grow", "q.shrink()")},
		{"4", "queue.push", skip("q.add")},
		{"5", "queue.push", before("q.add", "x()")},
		{"6", "queue.push", after("q.add", "y()")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"p/queue.go": want}, got); diff != "" {
		t.Error(diff)
	}
}
