package state

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// A result that stays at its site has its state in the Results of its job (command.Stay). Its files have records and
// references like all others, with Content.AtSite.
//
// Only the site vouches for the hashes of such a result, and it could name those of other users' files. So its files
// are not read from the store before the site has sent them, even if the store has the same content.

// Staying is a result that has stayed at its site.
type Staying struct {
	Job, Output string
	Size        int64 // bytes
	*command.Stay
}

// StayingOf returns the state of a result of a job.
func StayingOf(job string, o *command.Output) Staying { return Staying{job, o.Id, o.Size, o.Stay} }

// Command returns the command for a change of the result.
func (s Staying) Command(change command.ChangeStay_Change) *command.ChangeStay {
	return &command.ChangeStay{Job: s.Job, Output: s.Output, Change: change}
}

// StayTopic returns the name under which a StayEvent of a site is published. No site has this name.
func StayTopic(site string) string { return "stays of " + site }

func keyStay(site, job string) key { return newKey(tagStay).text(site).raw(job) }

// Output returns the result with an id, or nil.
func (r *Results) Output(id string) *command.Output {
	for _, o := range r.GetOutputs() {
		if o.Id == id {
			return o
		}
	}
	return nil
}

// Staying returns the present state of a result that has stayed at its site. Without a record, it is lost.
func (v *View) Staying(job, output string) (Staying, error) {
	results, err := v.Results(job)
	o := results.Output(output)
	s := Staying{job, output, o.GetSize(), o.GetStay()}
	if s.Stay == nil {
		s.Stay = &command.Stay{Lost: true}
	}
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	return s, err
}

// WantedStay returns the result that its site is to send under a number of an upload, or ErrNotFound.
func (v *View) WantedStay(job string, upload uint64) (Staying, error) {
	results, err := v.Results(job)
	if err != nil {
		return Staying{}, err
	}
	for _, o := range results.Outputs {
		if o.Stay.GetWanted() && o.Stay.Upload == upload {
			return StayingOf(job, o), nil
		}
	}
	return Staying{}, ErrNotFound
}

// IsRevoked reports whether the key of a site is revoked, so that it cannot send results any more. view is Store.View.
func IsRevoked(view func(func(*View) error) error, site string) (revoked bool) {
	err := view(func(v *View) error {
		record, err := v.Site(site)
		revoked = record.GetRevokedUs() > 0
		return err
	})
	return err == nil && revoked
}

// HasStays reports whether a job is among JobsWithStays.
func (v *View) HasStays(site, job string) (bool, error) {
	_, err := v.readText(keyStay(site, job))
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// JobsWithStays returns up to limit jobs of whose results a site has a copy, or has lost it.
func (v *View) JobsWithStays(site string, limit int) (jobs []string, err error) {
	prefix := keyStay(site, "")
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		jobs = append(jobs, string(item.Key()[len(prefix):]))
		return len(jobs) < limit, nil
	})
	return jobs, err
}

// UsersOfResult reports whether jobs that have not ended use a result, and whether one of them has a site.
func (v *View) UsersOfResult(job, output string) (unended, leased bool, err error) {
	prefix := newKey(tagUsedBy).raw(job).raw(output)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		k := item.Key()
		if next := k[len(prefix)]; next != 0 && next != '/' { // another result, whose name begins like this
			return true, nil
		}
		j := new(Job)
		found, err := v.getRecord(keyJob(string(k[len(k)-ids.JobLen:])), j)
		if found && !j.Deleted && !isFinal(j) {
			unended, leased = true, j.AttemptOpen
		}
		return !leased, err
	})
	return unended, leased, err
}

// AwaitedResults returns the names of the results of a job or sweep that drafts and waiting jobs will get from it.
func (v *View) AwaitedResults(source string) (map[string]bool, error) {
	names := map[string]bool{}
	for _, id := range v.followers([]string{source}, followerPast) {
		spec, err := v.Spec(id)
		if err != nil {
			return nil, err
		}
		for _, in := range spec.Inputs {
			if in.Awaits() == source {
				name, _, _ := strings.Cut(cmp.Or(in.Gathering.GetResult(), in.FromResult), "/")
				names[name] = true
			}
		}
	}
	return names, nil
}

// Whereabouts says where the inputs of a job are that the coordinators do not have.
type Whereabouts struct {
	Unsent []Staying
	// Home is the site that has all of them. It is empty if there are several, or if a folder also has other files: a
	// site gets no file of a folder of which some are unsent.
	Home string
}

// Gone returns a result of which there is no copy, or nil.
func (w Whereabouts) Gone() *Staying {
	if i := slices.IndexFunc(w.Unsent, Staying.IsGone); i >= 0 {
		return &w.Unsent[i]
	}
	return nil
}

// Whereabouts returns where some inputs of a job are.
func (v *View) Whereabouts(job string, inputs ...*command.Input) (w Whereabouts, _ error) {
	isMixed := false
	for _, in := range inputs {
		if !in.Stayed {
			continue
		}
		results, err := v.resultsIn(job, in)
		if err != nil {
			return w, err
		}
		before := len(w.Unsent)
		for _, r := range results {
			if !r.Stayed {
				continue
			}
			output, _, _ := strings.Cut(r.FromResult, "/")
			if s, err := v.Staying(r.FromJob, output); err != nil {
				return w, err
			} else if s.IsUnsent() {
				w.Unsent = append(w.Unsent, s)
			}
		}
		unsent := len(w.Unsent) - before
		isMixed = isMixed || 0 < unsent && unsent < len(results)
	}
	isElsewhere := func(s Staying) bool { return s.Site != w.Unsent[0].Site }
	if len(w.Unsent) > 0 && !isMixed && !slices.ContainsFunc(w.Unsent, isElsewhere) {
		w.Home = w.Unsent[0].Site
	}
	return w, nil
}

// resultsIn returns the results of rows that an input has gathered. Without such, it returns the input itself.
func (v *View) resultsIn(job string, in *command.Input) ([]*command.Input, error) {
	if in.Source == command.Input_JOB {
		return []*command.Input{in}, nil
	}
	if in.IsAwaited() { // a copy, which has not got the results yet
		job = in.InputOf
	}
	results, err := v.Gathered(job, &Spec{Inputs: []*command.Input{{Source: command.Input_GATHERED}}})
	if results = slices.DeleteFunc(results, func(r *command.Input) bool { return r.Upload != in.Upload }); len(results) == 0 {
		results = append(results, in)
	}
	return results, err
}
