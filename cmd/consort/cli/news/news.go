// Package news decides which messages "consort run" prints. A fact about a project, such as "links are followed", is
// printed when it is new, after a failure, and with --dry-run. So a repeated command is quiet.
package news

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"consort/cmd/consort/cli/project"
)

// Topic is the text of a fact. The items that it applies to, usually paths, follow after a colon.
type Topic struct {
	Text string

	IsUrgent bool // a new fact is printed even with --quiet
	IsDetail bool // nobody would act on the fact, so only --dry-run prints it
	IsAside  bool // the fact is not repeated after a failure
}

// Urgent returns an urgent Topic.
func Urgent(text string) Topic { return Topic{Text: text, IsUrgent: true} }

// Detail returns a Topic for --dry-run.
func Detail(text string) Topic { return Topic{Text: text, IsDetail: true} }

// Aside returns a Topic that cannot explain a failure.
func Aside(text string) Topic { return Topic{Text: text, IsAside: true} }

func (t Topic) line(items []string) string {
	if len(items) == 0 {
		return t.Text
	}
	return t.Text + ": " + project.Some(items)
}

// Notes has items by what is said about them.
type Notes map[Topic][]string

// Add adds an item.
func (n Notes) Add(topic Topic, item string) { n[topic] = append(n[topic], item) }

func (n Notes) topics() []Topic {
	return slices.SortedFunc(maps.Keys(n), func(a, b Topic) int { return cmp.Compare(a.Text, b.Text) })
}

// Reporter prints the messages of one command, and none of them twice. Without Remember, all facts are new.
type Reporter struct {
	IsQuiet  bool
	IsDryRun bool

	print func(line string)

	mu      sync.Mutex
	memory  memory
	printed map[string]bool // lines
	omitted []string        // the lines for AfterFailure
}

// New returns a Reporter that passes its lines to a function.
func New(print func(line string)) *Reporter {
	return &Reporter{print: print, printed: map[string]bool{}, memory: memory{holding: map[string]bool{}, heard: map[string]bool{}}}
}

// Progressf says what the command is doing now. --quiet hides it.
func (r *Reporter) Progressf(format string, args ...any) {
	if !r.IsQuiet {
		r.Insistf(format, args...)
	}
}

// Insistf prints a line in every command, even with --quiet. It is for results that are missing or out of date.
func (r *Reporter) Insistf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printOnce(fmt.Sprintf(format, args...))
}

// Notef states a fact.
func (r *Reporter) Notef(format string, args ...any) {
	r.Say(Topic{Text: fmt.Sprintf(format, args...)})
}

// Warnf states an urgent fact.
func (r *Reporter) Warnf(format string, args ...any) { r.Say(Urgent(fmt.Sprintf(format, args...))) }

// SayAll calls Say for each topic.
func (r *Reporter) SayAll(notes Notes) {
	for _, topic := range notes.topics() {
		r.Say(topic, slices.Compact(slices.Sorted(slices.Values(notes[topic])))...)
	}
}

// Say prints a topic with those of its items that are new.
func (r *Reporter) Say(topic Topic, items ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isHeard := topic.IsUrgent || !r.IsQuiet
	if r.IsDryRun && isHeard {
		r.printOnce(topic.line(items))
	}
	if r.IsDryRun || topic.IsDetail {
		return
	}

	fresh, isNew := r.sift(topic, items, isHeard)
	if isNew && isHeard {
		r.printOnce(topic.line(fresh))
	}
	if !topic.IsAside {
		r.omitted = append(r.omitted, topic.line(items))
	}
}

// sift returns the new items. If the user hears of them, later commands know them.
func (r *Reporter) sift(topic Topic, items []string, isHeard bool) (fresh []string, isNew bool) {
	if len(items) == 0 {
		return nil, r.memory.meet(topic, "", isHeard)
	}
	for _, item := range items {
		if r.memory.meet(topic, item, isHeard) {
			fresh = append(fresh, item)
		}
	}
	return fresh, fresh != nil
}

// AfterFailure prints the facts that were left out, because one of them can be the cause.
func (r *Reporter) AfterFailure() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, line := range r.omitted {
		r.printOnce(line)
	}
}

func (r *Reporter) printOnce(line string) {
	if !r.printed[line] {
		r.printed[line] = true
		r.print(line)
	}
}
