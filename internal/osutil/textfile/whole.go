package textfile

import (
	"errors"
	"slices"
	"strings"
)

// The first line of a file that this program writes announces the last one, so a reader notices if the file is cut
// off. Both are comments, which earlier releases ignore. People may write files without them.
const (
	FirstLine = "# This file is complete only with its last line, which is: " + LastLine
	LastLine  = "# end of file"
)

// ErrCut means that a file lacks its announced last line.
var ErrCut = errors.New("the file is truncated, because it lacks the line '" + LastLine + "'; copy it again, or add this line if nothing else is missing")

// Enclose returns whole lines between FirstLine and LastLine.
func Enclose(lines []byte) []byte {
	return slices.Concat([]byte(FirstLine+"\n"), lines, []byte(LastLine+"\n"))
}

// CheckEnd returns ErrCut if a text has FirstLine without LastLine. proven reports whether LastLine is at its end.
// Other lines may follow LastLine, because shells and earlier releases append them there.
func CheckEnd(text string) (proven bool, err error) {
	announced := false
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		switch strings.TrimSpace(line) {
		case "":
		case LastLine:
			announced, proven = false, true
		case FirstLine:
			announced, proven = true, false
		default:
			proven = false
		}
	}
	if announced {
		return false, ErrCut
	}
	return proven, nil
}

// DecodeWhole is Decode for a file whose missing lines would silently get defaults. It also refuses one that is truncated or empty.
func DecodeWhole(content []byte) (string, error) {
	text, err := Decode(content)
	if err != nil {
		return "", err
	}
	if strings.TrimSpace(text) == "" {
		return "", errors.New("the file is empty; copy it again, or write the line '" + LastLine + "' into it if that is intended")
	}
	_, err = CheckEnd(text)
	return text, err
}
