package attempt

import (
	"fmt"
	"slices"
)

// notef tells the job's user, in one line, about something that was left out, renamed, cut or ended. A step may be
// repeated: an equal note is added only once. Any goroutine may call it; the next save writes the note to the journal.
func (a *Attempt) notef(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Contains(a.data.Facts.Notes, note) {
		a.data.Facts.Notes = append(slices.Clip(a.data.Facts.Notes), note)
	}
}
