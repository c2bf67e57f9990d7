package attempt

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// The notes about inputs and outputs leave room in siteapi.MaxNotes for those about logs and processes.
const (
	maxInputNotes  = 5
	maxOutputNotes = 8
)

// notef adds a one-line note for the job's user about something that was left out, renamed, cut or ended. A step may be
// repeated: an equal note is added only once. Any goroutine may call it; the next save writes the note to the journal.
func (a *Attempt) notef(format string, args ...any) { a.noteAs("", format, args...) }

// noteAs is notef for a note with a code. If the text lacks the frozen start of such notes, noteAs adds it.
func (a *Attempt) noteAs(code, format string, args ...any) {
	note := siteapi.Note{Code: code, Text: fmt.Sprintf(format, args...)}
	note.Text = note.ReleasedText()

	a.mu.Lock()
	defer a.mu.Unlock()
	facts := &a.data.Facts

	isFull := a.entry.Stage == journal.Leased && len(facts.Notes) >= maxInputNotes
	preventsReuse := code == siteapi.NoteDoubt || code == siteapi.NoteUsedSite
	if isFull && !preventsReuse && !slices.Contains(facts.Notes, note.Text) {
		note = siteapi.Note{Text: "similar notes about other inputs are not shown"}
	}

	if !slices.Contains(facts.Notes, note.Text) {
		facts.SetNotes(append(facts.CodedNotes(), note))
	}
}

// noteList adds one note about any number of things. It returns false if it had to leave some out; then the note ends
// with their number and the text rest.
func (a *Attempt) noteList(about string, things []string, rest string) (complete bool) {
	return a.noteListAs("", about, things, rest)
}

// noteListAs is noteList for a note with a code.
func (a *Attempt) noteListAs(code, about string, things []string, rest string) (complete bool) {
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
		a.noteAs(code, "%s: %s", about, list)
	case 0:
		a.noteAs(code, "%s: %d names that are too long to show%s", about, len(things), rest)
	default:
		a.noteAs(code, "%s: %s and %d more%s", about, list, len(things)-len(fitting), rest)
	}
	return len(fitting) == len(things)
}

// noteOutputs names the paths that are not delivered, or under another name. If the notes have no room for all, the
// whole list is added to the code's standard error.
func (a *Attempt) noteOutputs(matches []definition.Match) {
	const rest = "; the full list is at the end of the job's standard error"
	var topics []string
	things, seen := map[string][]string{}, map[[2]string]bool{}
	add := func(topic, thing string) {
		if things[topic] == nil {
			topics = append(topics, topic)
		}
		if !seen[[2]string{topic, thing}] {
			things[topic], seen[[2]string{topic, thing}] = append(things[topic], thing), true
		}
	}
	for _, m := range matches {
		for _, l := range m.LeftOut {
			add("not delivered, because "+l.Why, strconv.Quote(l.Path))
		}
		for _, folder := range m.Hidden {
			add("the output pattern ** also matched files in hidden directories", strconv.Quote(folder))
		}
		for _, f := range m.Files {
			if f.Name != "" {
				add("renamed, with special characters escaped", fmt.Sprintf("%q as %q", f.Name, f.Path))
			}
		}
	}

	before, complete := len(a.facts().Notes), true
	for _, topic := range topics[:min(len(topics), maxOutputNotes)] {
		complete = a.noteList(topic, things[topic], rest) && complete
	}
	if len(topics) > maxOutputNotes {
		a.notef("more outputs were left out or renamed than these notes can list%s", rest)
		complete = false
	}
	if complete || len(a.facts().Notes) == before { // the step is repeated
		return
	}

	var list strings.Builder
	for _, topic := range topics {
		for _, thing := range things[topic] {
			fmt.Fprintf(&list, "\nconsort: %s: %s", topic, thing)
		}
	}
	if err := jobfile.Append(string(a.dir), a.dir.MetaFile(jobdir.Stderr), list.String()+"\n"); err != nil {
		a.notef("the list of omitted and renamed outputs could not be added to the job's standard error")
	}
}
