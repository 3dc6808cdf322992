package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// barPause is the shortest time between two updates of the bar. linePause is that
	// between two lines if there is no bar.
	barPause  = 100 * time.Millisecond
	linePause = 5 * time.Second
	// barCells is the length of the bar. With it, the line fits into 120 columns.
	barCells = 24
)

// Progress shows the progress of a command. On a terminal it updates one line, with a bar
// if the total is known, and removes the line at the end. Otherwise it prints lines. The
// work has several parts, which Begin starts. Several goroutines may call Update, Say and End.
type Progress struct {
	Bar bool // update one line, as on a terminal
	Off bool // show nothing but the lines of Say
	w   io.Writer

	mu      sync.Mutex // held by Update, Say and End
	part    string
	first   float64   // share of the part that was done at its first Update
	begun   time.Time // when the part began
	said    time.Time // when progress was last shown
	pending bool      // a bar is on the screen
}

// NewProgress returns a progress for a stream. It uses a bar on a terminal, and lines
// otherwise.
func NewProgress(w io.Writer) *Progress {
	return &Progress{w: w, Bar: IsTerminal(w)}
}

// FlaggedProgress returns a progress for a stream and the value of a flag: auto (a bar,
// only on a terminal), lines or off.
func FlaggedProgress(w io.Writer, how string) *Progress {
	p := NewProgress(w)
	p.Off = how == "off" || how == "auto" && !p.Bar
	p.Bar = p.Bar && how != "lines"
	return p
}

// Begin starts a part.
func (p *Progress) Begin(part string) {
	p.part, p.begun = part, time.Now()
	p.said = p.begun
	if p.Bar {
		p.Show(0, part) // the next update may take a while
	}
}

// Enter starts a part unless it runs already, and reports whether it has started it.
func (p *Progress) Enter(part string) bool {
	if p.part == part {
		return false
	}
	p.Begin(part)
	return true
}

// Took returns how long the part has run.
func (p *Progress) Took() time.Duration { return time.Since(p.begun) }

// Update shows how far a part is, with the time that is left if the share is known.
func (p *Progress) Update(part string, share float64, text func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Enter(part) {
		p.first = share
	}
	switch {
	case !p.Due():
	case share > p.first:
		p.Show(share, fmt.Sprintf("%s: %.0f %%, %s, %v left", part, 100*share, text(), p.Left(p.first, share)))
	default:
		p.Show(share, part+": "+text())
	}
}

// Due reports whether enough time has passed for an update.
func (p *Progress) Due() bool {
	pause := linePause
	if p.Bar {
		pause = barPause
	}
	return time.Since(p.said) >= pause
}

// Show prints an update. On a terminal it has a bar for the share of the part that is done,
// unless share is 0.
func (p *Progress) Show(share float64, text string) {
	switch p.said = time.Now(); {
	case p.Off:
	case p.Bar:
		// This replaces the previous line. Wrapping is off, because a wrapped line could
		// not be replaced.
		p.write("\r\x1b[?7l" + barText(share) + text + "\x1b[K\x1b[?7h")
		p.pending = true
	default:
		p.write(text + "\n")
	}
}

// Left estimates the time for the rest of a part that began at the share from.
func (p *Progress) Left(from, share float64) time.Duration {
	return time.Duration(float64(p.Took()) * (1 - share) / (share - from)).Round(time.Second)
}

// End removes the bar.
func (p *Progress) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeBar()
}

func (p *Progress) removeBar() {
	if p.pending {
		p.write("\r\x1b[K")
	}
	p.pending = false
}

// Say prints a line that stays.
func (p *Progress) Say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeBar()
	p.write(visible(line, "\n\t") + "\n")
}

// write prints text and ignores errors.
func (p *Progress) write(text string) { _, _ = io.WriteString(p.w, text) } // the command continues if this fails

// barText returns the bar, or nothing if share is 0.
func barText(share float64) string {
	if share <= 0 {
		return ""
	}
	cells := int(barCells * min(1, share))
	return "[" + strings.Repeat("#", cells) + strings.Repeat(".", barCells-cells) + "] "
}

// ShareOf returns done/whole, or 0 if whole is not known.
func ShareOf[N int | uint64 | int64 | time.Duration](done, whole N) float64 {
	if whole <= 0 {
		return 0
	}
	return min(1, float64(done)/float64(whole))
}
