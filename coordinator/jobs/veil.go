package jobs

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/study"
)

// Veil hides from the reader of a job or sweep which other jobs and sweeps its texts name, unless the reader may read
// those too. It also hides the keys of scripts. The nil Veil hides nothing. It is safe for concurrent use.
type Veil struct {
	service *Service
	reader  auth.Principal
	owner   string
	view    func(func(*state.View) error) error

	showsSources  bool
	hidesFileKeys bool // in the names of files, and of their rows
	hidesPrivate  bool
	hidesKeys     bool                   // in all texts
	script        *definition.Definition // with its keys; nil unless they are hidden

	hidden sync.Map // bool by the id of a job, or by the id or name of a sweep
}

// VeilOf returns the Veil for a reader of a sweep. It must not be used inside a view of the state.
func (s *Service) VeilOf(p auth.Principal, r *state.Sweep) *Veil {
	w := &Veil{service: s, reader: p.WithoutPublic(), owner: r.Owner, view: s.cfg.State.View}
	w.showsSources = s.cfg.Guard.Allow(p, auth.ReadSources, auth.Sweep(r)) == nil
	w.hidesPrivate = !s.ReadsPrivate(p, auth.Sweep(r))
	w.hidesFileKeys = !s.readsKeys(p, auth.Sweep(r))
	w.hidesKeys = w.hidesFileKeys && sweepMayQuoteScript(r)
	if w.hidesKeys {
		w.script = s.script(r.Definition, r.DefinitionVersion)
	}
	if w.showsSources && !w.hidesFileKeys && !w.hidesPrivate {
		return nil
	}
	return w
}

// Value returns a text without the keys that the reader may not read.
func (w *Veil) Value(text string) string {
	if w == nil || !w.hidesKeys {
		return text
	}
	return study.WithoutKeys(text)
}

// Cell is Value for a parameter of a row that has run with the definition d. row returns the row's values by name.
func (w *Veil) Cell(d *definition.Definition, row func(string) string, column, text string) string {
	if w == nil || !w.hidesKeys {
		return text
	}
	if w.script != nil && w.script.Version == d.Version {
		d = w.script // the reader's copy can lack the command
	}
	if slices.Contains(study.KeyColumnsOfRow(d, row), column) {
		return ""
	}
	return w.Value(text)
}

// Row is Text for the name of the row with an index. row returns the row's values by name.
func (w *Veil) Row(name string, index int, row func(string) string) string {
	if w != nil && len(study.KeyColumnsOfRow(w.script, row)) > 0 {
		return study.HiddenRow(index)
	}
	if w != nil && w.hidesKeyOfRow(name) {
		name = study.RowWithoutKeys(name, index)
	}
	return w.Text(name)
}

func (w *Veil) hidesKeyOfRow(name string) bool {
	return w.hidesKeys || w.hidesFileKeys && isNamedAfterKeyedFile(name)
}

// hides reports whether the reader may not read a job or sweep. What cannot be found is hidden.
func (w *Veil) hides(source string) bool {
	if w.showsSources {
		return false
	}
	if hidden, isKnown := w.hidden.Load(source); isKnown {
		return hidden.(bool)
	}
	readable := false
	_ = w.view(func(v *state.View) error {
		if ids.ValidJob(source) {
			j, err := v.Job(source)
			readable = err == nil && w.service.cfg.Guard.Allow(w.reader, auth.FindJob, auth.Job(j)) == nil
		} else {
			sweep, err := FindSweep(v, auth.OwnerOf(w.owner), source)
			readable = err == nil && w.service.mayReadSweep(w.reader, sweep)
		}
		return nil
	})
	w.hidden.Store(source, !readable)
	return !readable
}

var jobIDs = lazyregexp.New(`j[0-7][0-9a-hjkmnp-tv-z]{25}`)

// Text replaces the ids of hidden jobs. Texts that differ stay different, because they can be the names of rows.
func (w *Veil) Text(text string) string {
	if w == nil || len(text) < ids.JobLen {
		return text
	}
	return jobIDs.ReplaceAllStringFunc(text, func(id string) string {
		if !w.hides(id) {
			return id
		}
		sum := sha256.Sum256([]byte(id))
		return "hidden-" + hex.EncodeToString(sum[:6])
	})
}

// Reference is Text for the value of an input, which can also name a sweep.
func (w *Veil) Reference(text string) string {
	if w == nil {
		return text
	}
	if ref, isSweep := definition.ParseReference(text).Sweep(); isSweep && w.hides(ref.Sweep) {
		return definition.SweepScheme + "hidden"
	}
	if w.hidesFileKeys {
		text = study.WithoutKeys(text)
	}
	return w.Text(text)
}

// Reason is Text for the reason of a job that waits for some jobs or sweeps, or has failed because of them.
func (w *Veil) Reason(text string, sources ...string) string {
	if w != nil && text != "" && slices.ContainsFunc(sources, func(id string) bool { return id != "" && w.hides(id) }) {
		return hiddenReason
	}
	return w.Text(w.Value(text))
}

// veiled returns the record of a job as p, who may read it, may know it. It does not change j.
func (s *Service) veiled(v *state.View, p auth.Principal, j *state.Job) *state.Job {
	j = s.recordFor(v, p, j)
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil {
		return j
	}
	w := &Veil{service: s, reader: p, owner: j.Owner, view: func(read func(*state.View) error) error { return read(v) }}
	j = proto.CloneOf(j)
	s.hideMessage(v, p, j)
	causes := []string{j.FailedBy}
	if j.Waiting {
		causes = j.Awaits
	}
	j.Label, j.Row, j.Reason = w.Text(j.Label), w.Text(j.Row), w.Reason(j.Reason, causes...)
	if j.Failure != nil {
		j.Failure.Message = w.Reason(j.Failure.Message, causes...)
	}
	j.Awaits = slices.DeleteFunc(j.Awaits, w.hides)
	for _, other := range []*string{&j.FailedBy, &j.Replaces, &j.ReplacedBy} {
		if *other != "" && w.hides(*other) {
			*other = ""
		}
	}
	return j
}
