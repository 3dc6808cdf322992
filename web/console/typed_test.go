package main

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/dynamo-kv/dynamo"
)

// wantField checks the text in a field that the user can see.
func (e *editor) wantField(selector, want string) {
	e.t.Helper()
	var got string
	e.Eval(fmt.Sprintf(`(e => e?.checkVisibility() ? e.value : "(not shown)")(document.querySelector(%q))`, selector), &got)
	if got != want {
		e.t.Errorf("%s has %q, want %q", selector, got, want)
	}
}

// A write empties only its own form.
func TestTypedTextOutlastsOtherWrites(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		const secondEdit, addition = ".entry-editor form:nth-child(2) textarea", ".entry-editor form:last-child "
		e.create("", "HSET", "user", "a", "1", "b", "2", "c", "3")
		e.Click("#create summary")
		e.Eval(`document.querySelector("#create select").value = 7`, nil)
		e.Type("#create "+valueField, "another key")
		e.Type(ttlField, "5h")
		e.Type(entryField, "d"+kb.Tab+"4")
		e.Click(inRow(1, ".edit"))
		e.Press("x")
		e.Click(inRow(2, ".edit"))
		e.Press("y")
		e.wantField(secondEdit, "1x")

		e.save(".put", "good", "The field b was stored.")
		e.save(inRow(3, ".remove"), "good", "The field c was removed.")
		for selector, text := range map[string]string{
			valueField: "1x", entryField: "d", addition + valueField: "4", ttlField: "5h",
			"#create " + valueField: "another key", "#create select": "7",
		} {
			e.wantField(selector, text)
		}

		e.save(addition+".put", "good", "The field d was stored.")
		e.wantField(entryField, "")
		e.Click(".cancel")
		e.wantField(valueField, "")
		e.want("HGETALL user", "a", "1", "b", "2y", "d", "4")
	})
}

func TestDraftStaysUntilItIsDiscarded(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		// The draft keeps its line ends, although the present value has others.
		e.create("", "SET", "text", "a\r\n")
		e.typeAtEnd("mine")
		e.app.do("SET", "text", "theirs\n")
		e.save(".put", "bad", otherClient)
		e.Click("#again")
		e.WaitText("#content .value", "theirs")
		e.WaitText(".outdated", "has changed since you began to type")
		e.wantField(valueField, "a\nmine")
		showKey(e.Page, "other", "other does not exist")
		e.wantField(valueField, "")
		showKey(e.Page, "text", "theirs")
		e.save(".put", "good", "The value was stored.")
		e.want("GET text", "a\r\nmine")
		wantTrue(e.t, e.Page, `!document.querySelector(".outdated") && document.querySelector(".discard").hidden`)

		e.typeAtEnd("!")
		e.app.do("SET", "text", "newer")
		showKey(e.Page, "text", "newer")
		e.Click(".discard")
		e.wantField(valueField, "newer")

		// The text outlasts its key.
		e.typeAtEnd("<u>")
		e.app.do("DEL", "text")
		e.save(".put", "bad", "The key has expired or was deleted")
		e.Click("#again")
		e.WaitText(".leftover", "You have typed this as the value of the ")
		e.wantField(".leftover textarea", "newer<u>")
		e.Click(".leftover .discard")
		showKey(e.Page, "text", "text does not exist")
		wantTrue(e.t, e.Page, `!document.querySelector(".leftover")`)
	})
}

func TestMergeKeepsTheLineEnds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	e := openEditor(c, ordinaryKeys(), c.url())
	for key, v := range map[string]struct{ first, second, want string }{
		"both": {"a\r\nb", "c\r\nd", "a\r\nb\r\nc\r\nd\r\ne"},
		"one":  {"a", "c\r\nd", "a\r\nc\r\nd\r\ne"},
		"none": {"a\nb", "c", "a\nb\nc\ne"},
	} {
		c.put(0, key, v.first, dynamo.WithW(3))
		c.put(0, key, v.second, dynamo.WithW(3))
		showKey(e.Page, key, key+" has 2 siblings")
		e.typeAtEnd(kb.Enter + "e")
		e.save(".put", "good", "The siblings were merged.")
		wantValues(t, c, key, v.want)
	}
}

func TestLargeHashKeepsItsPlace(t *testing.T) {
	t.Parallel()
	forEachKind(t, func(e *editor) {
		const search, rows = `[name="search"]`, `document.querySelectorAll(".entries tr").length`
		const position = `document.querySelector(".entries").scrollTop`
		command := []string{"HSET", "large"}
		for i := range 700 {
			command = append(command, fmt.Sprintf("Field%03d", i), "v")
		}
		e.create("", command...)
		e.Click(".more-entries")
		e.Click(inRow(350, ".edit"))
		e.Eval(`window.before = `+position, nil)
		e.Press("x")
		e.save(".put", "good", "The field Field349 was stored.")
		wantTrue(e.t, e.Page, rows+` === 400 && before > 0 && Math.abs(`+position+` - before) < 1`)

		// The search also finds the rows that are not drawn yet, and stays after an edit.
		e.Type(search, "fIELD69")
		e.WaitText(".matches", "10 of 700 found")
		e.save(inRow(1, ".remove"), "good", "The field Field690 was removed.")
		e.WaitText(".matches", "9 of 699 found")
		e.wantField(search, "fIELD69")
		wantTrue(e.t, e.Page, rows+` === 9 && document.querySelector(".more-entries").hidden`)
	})
}
