package uws

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// Filter selects jobs in a job list (UWS 1.1, section 2.2.2.1). Jobs must match all fields.
type Filter struct {
	Phases []Phase   // any of these; none: all phases except ARCHIVED
	After  time.Time // created after this time; zero: any time
	Last   int       // only the newest jobs that match the other fields, newest first; 0: all
}

// ParseFilter reads PHASE (repeatable), AFTER and LAST from a decoded query. Names can be in upper or lower case. It
// ignores other parameters. Errors wrap ErrInvalid.
func ParseFilter(query iter.Seq2[string, string]) (Filter, error) {
	var f Filter
	seen := seenNames{}
	for name, value := range query {
		var err error
		switch strings.ToUpper(name) {
		case "PHASE":
			err = f.addPhase(value)
		case "AFTER":
			if err = seen.once("AFTER"); err == nil {
				f.After, err = ParseTime(value)
			}
		case "LAST":
			if err = seen.once("LAST"); err == nil {
				f.Last, err = parseLast(value)
			}
		}
		if err != nil {
			return Filter{}, err
		}
	}
	return f, nil
}

func (f *Filter) addPhase(value string) error {
	p, err := ParsePhase(value)
	if err != nil || slices.Contains(f.Phases, p) {
		return err
	}
	f.Phases = append(f.Phases, p)
	return nil
}

func parseLast(value string) (int, error) {
	n, ok := parseCount(value)
	if !ok || n == 0 {
		return 0, invalid("LAST", value, "a whole number, 1 or more")
	}
	return n, nil
}

// Wait delays the response to a job request until the phase changes (UWS 1.1, section 2.2.1.1).
type Wait struct {
	Seconds int   // maximum delay; 0: none; Forever: no maximum
	Phase   Phase // wait only while the job is in this phase; "": any phase
}

// ParseWaitQuery reads WAIT and PHASE from a decoded query. Names can be in upper or lower case. It ignores other
// parameters. Errors wrap ErrInvalid.
func ParseWaitQuery(query iter.Seq2[string, string]) (Wait, error) {
	var w Wait
	seen := seenNames{}
	for name, value := range query {
		var err error
		switch strings.ToUpper(name) {
		case "WAIT":
			if err = seen.once("WAIT"); err == nil {
				w.Seconds, err = ParseWait(value)
			}
		case "PHASE":
			if err = seen.once("PHASE"); err == nil {
				w.Phase, err = ParsePhase(value)
			}
		}
		if err != nil {
			return Wait{}, err
		}
	}
	return w, nil
}

// Blocks reports whether the response must wait while the job is in phase current.
func (w Wait) Blocks(current Phase) bool {
	return w.Seconds != 0 && current.Blocking() && (w.Phase == "" || w.Phase == current)
}

// seenNames has the names of a query that were already used.
type seenNames map[string]bool

// once returns an error if it is called twice for a name.
func (s seenNames) once(name string) error {
	if s[name] {
		return fmt.Errorf("%w: %s is given twice; it must have one value", ErrInvalid, name)
	}
	s[name] = true
	return nil
}
