package job

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"consort/shared/siteapi"
)

// The notes about inputs and outputs leave room in siteapi.MaxNotes for those about logs and processes.
const (
	maxInputNotes  = 5
	MaxOutputNotes = 8
)

// Notes are the lines for the job's user about things that were left out, renamed, cut or ended. Any goroutine may add
// one; the attempt writes them to the journal with its next save. The zero value is empty.
type Notes struct {
	mu        sync.Mutex
	all       []siteapi.Note
	isLimited bool
}

// Limit turns the limit for notes about inputs on or off.
func (n *Notes) Limit(isLimited bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isLimited = isLimited
}

// All returns the notes, the oldest first.
func (n *Notes) All() []siteapi.Note {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.all)
}

// Add adds a note. A step may be repeated, so an equal note is added only once.
func (n *Notes) Add(format string, args ...any) { n.AddAs("", format, args...) }

// AddAs is Add for a note with a code. A doubt begins with the advice to check the results.
func (n *Notes) AddAs(code, format string, args ...any) {
	note := siteapi.Note{Code: code, Text: fmt.Sprintf(format, args...)}
	if code == siteapi.NoteDoubt {
		note.Text = siteapi.DoubtNotePrefix + note.Text
	}
	isSame := func(other siteapi.Note) bool { return other.Text == note.Text }

	n.mu.Lock()
	defer n.mu.Unlock()
	isFull := n.isLimited && len(n.all) >= maxInputNotes
	preventsReuse := code == siteapi.NoteDoubt || code == siteapi.NoteUsedSite
	if isFull && !preventsReuse && !slices.ContainsFunc(n.all, isSame) {
		note = siteapi.Note{Text: "similar notes about other inputs are not shown"}
	}

	if !slices.ContainsFunc(n.all, isSame) {
		n.all = append(n.all, note)
	}
}

// Restore adds the notes that an earlier process has stored.
func (n *Notes) Restore(stored []siteapi.Note) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, note := range stored {
		if !slices.Contains(n.all, note) {
			n.all = append(n.all, note)
		}
	}
}

// List adds one note about any number of things. It returns false if it had to leave some out; then the note ends
// with their number and the text rest.
func (n *Notes) List(about string, things []string, rest string) (complete bool) {
	return n.ListAs("", about, things, rest)
}

// ListAs is List for a note with a code.
func (n *Notes) ListAs(code, about string, things []string, rest string) (complete bool) {
	const roomForRest = 100
	if len(things) == 0 {
		return true
	}
	var fitting []string
	room := siteapi.MaxNote - roomForRest - len(about)
	for _, thing := range things {
		if size := len(thing) + len(", "); size <= room {
			fitting, room = append(fitting, thing), room-size
		}
	}
	switch list := strings.Join(fitting, ", "); len(fitting) {
	case len(things):
		n.AddAs(code, "%s: %s", about, list)
	case 0:
		n.AddAs(code, "%s: %d names that are too long to show%s", about, len(things), rest)
	default:
		n.AddAs(code, "%s: %s and %d more%s", about, list, len(things)-len(fitting), rest)
	}
	return len(fitting) == len(things)
}
