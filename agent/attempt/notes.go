package attempt

import (
	"fmt"
	"strconv"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/shared/definition"
)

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

	before, complete := len(a.Notes.All()), true
	for _, topic := range topics[:min(len(topics), job.MaxOutputNotes)] {
		complete = a.Notes.List(topic, things[topic], rest) && complete
	}
	if len(topics) > job.MaxOutputNotes {
		a.Notes.Add("more outputs were left out or renamed than these notes can list%s", rest)
		complete = false
	}
	if complete || len(a.Notes.All()) == before { // the step is repeated
		return
	}

	var list strings.Builder
	for _, topic := range topics {
		for _, thing := range things[topic] {
			fmt.Fprintf(&list, "\nconsort: %s: %s", topic, thing)
		}
	}
	if err := jobfile.Append(string(a.Dir), a.Dir.MetaFile(jobdir.Stderr), list.String()+"\n"); err != nil {
		a.Notes.Add("the list of omitted and renamed outputs could not be added to the job's standard error")
	}
}
