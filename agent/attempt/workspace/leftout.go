package workspace

import (
	"fmt"
	"strconv"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file tells the user which files are not delivered as they were written.

// noteOutputs names the paths that are not delivered, or under another name. If the notes have no room for all, the
// whole list is added to the code's standard error.
func (e *Ended) noteOutputs(matches []definition.Match) {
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

	before, complete := len(e.Notes.All()), true
	for _, topic := range topics[:min(len(topics), job.MaxOutputNotes)] {
		complete = e.Notes.List(topic, things[topic], rest) && complete
	}
	if len(topics) > job.MaxOutputNotes {
		e.Notes.Add("more outputs were left out or renamed than these notes can list%s", rest)
		complete = false
	}
	if complete || len(e.Notes.All()) == before { // the step is repeated
		return
	}

	var list strings.Builder
	for _, topic := range topics {
		for _, thing := range things[topic] {
			fmt.Fprintf(&list, "\nconsort: %s: %s", topic, thing)
		}
	}
	if err := jobfile.Append(string(e.Dir), e.Dir.MetaFile(jobdir.Stderr), list.String()+"\n"); err != nil {
		e.Notes.Add("the list of omitted and renamed outputs could not be added to the job's standard error")
	}
}

// noteDeliveredInputs names the inputs in the working folder that an output delivers, although it does not name them.
// The code may have overwritten them by accident, or they may pass for its work.
func (e *Ended) noteDeliveredInputs(
	d *definition.Definition, work definition.WorkFolder, values definition.Values, matches []definition.Match,
) {
	isInput := map[string]bool{}
	for _, in := range d.Inputs {
		for _, p := range work.Placed[in.Name] {
			isInput[p] = in.InWorkFolder()
		}
	}
	var delivered []string
	for i, m := range matches {
		if o := &d.Outputs[i]; d.Input(o.NameFrom) != nil || d.ChosenName(o, values) != "" {
			continue
		}
		for _, f := range m.Files {
			if top, _, _ := strings.Cut(f.Path, "/"); isInput[f.Path] || isInput[top] {
				delivered = append(delivered, strconv.Quote(f.Path))
			}
		}
	}
	e.Notes.ListAs(siteapi.NoteInput,
		"inputs that have the same path as an output were delivered as results, and the code may have overwritten "+
			"them; rename them unless the code is meant to keep or edit them", delivered, "")
}
