package synced

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestWriter sets more marks than fit, each in a start of its own. Those that were set last must survive a power cut.
func TestWriter(t *testing.T) {
	disk := faultfs.NewDisk()
	var want Marks
	manifest := Mark{Name: "manifest"}
	for i := range uint64(2 * maxMarks) {
		log := Mark{Name: fmt.Sprintf("%d.log", i), End: i << 40, Sum: uint32(i)}
		want = append(want, log)
		manifest.End++
		w, err := Open(disk.FS(), "")
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(w.Set(log), w.Set(manifest), w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	want = append(want[maxMarks+1:], manifest)
	got, err := Read(disk.PowerCut(nil, 0).FS(), "", func(_, what string) { t.Error(what) })
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the marks are %v, %v; want %v", got, err, want)
	}
}

// TestFormat checks the bytes of a file, and that each flipped bit makes it invalid.
func TestFormat(t *testing.T) {
	var b [fileBytes]byte
	Marks{{Name: "a", End: 1, Sum: 2}}.encode(&b)
	want := "dynamo synced 1\na" + strings.Repeat("\x00", 27) + "\x01\x00\x00\x00\x00\x00\x00\x00\x02"
	if got := strings.TrimRight(string(b[:508]), "\x00"); got != want {
		t.Errorf("the file begins with %q, want %q", got, want)
	}
	for bit := range 8 * fileBytes {
		damaged := b
		damaged[bit/8] ^= 1 << (bit % 8)
		if marks, valid := decode(damaged[:]); valid {
			t.Errorf("with bit %d flipped, the file has %v", bit, marks)
		}
	}
}
