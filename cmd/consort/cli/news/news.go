// Package news decides which messages "consort run" prints. A fact about a project, such as "raw is not uploaded", is
// printed when it is new, after a failure, and with --dry-run. So a repeated command is quiet.
package news

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"consort/cmd/consort/cli/project"
)

// Topic is the text of a fact. The items that it applies to, usually paths, follow after a colon.
type Topic struct {
	Text string

	IsUrgent bool // a new fact is printed even with --quiet
	IsDetail bool // nobody would act on the fact, so only --dry-run prints it
	IsAside  bool // the fact is not repeated after a failure

	// IsOfUpload marks the topics that say that the job does not get a path. Such a path is not new if one of these
	// topics has had its directory, or a path with the same directory and extension.
	IsOfUpload bool

	IsHeld bool // Hold delays the topic, as it does those with IsOfUpload
}

// Urgent returns an urgent Topic.
func Urgent(text string) Topic { return Topic{Text: text, IsUrgent: true} }

// Detail returns a Topic for --dry-run.
func Detail(text string) Topic { return Topic{Text: text, IsDetail: true} }

// Aside returns a Topic that cannot explain a failure.
func Aside(text string) Topic { return Topic{Text: text, IsAside: true} }

// mayReturn reports whether the user should hear again of a fact that holds again.
func (t Topic) mayReturn() bool { return !t.IsAside || t.IsOfUpload }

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

	isHolding bool
	held      Notes // see Hold
}

// New returns a Reporter that passes its lines to a function.
func New(print func(line string)) *Reporter {
	return &Reporter{print: print, printed: map[string]bool{}, memory: memory{holding: map[string]bool{}, heard: map[string]bool{}, mentioned: map[string]string{}}}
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
	switch {
	case !isNew || !isHeard:
	case r.isHolding && (topic.IsOfUpload || topic.IsHeld) && fresh != nil:
		r.held[topic] = append(r.held[topic], fresh...)
	default:
		r.printOnce(topic.line(fresh))
	}
	if !topic.IsAside {
		r.omitted = append(r.omitted, topic.line(items))
	}
}

// Hold delays the topics with IsOfUpload or IsHeld until Release.
func (r *Reporter) Hold() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isHolding = true
	r.held = Notes{}
}

// Drop removes paths from the delayed topics. These paths are still new to later commands.
func (r *Reporter) Drop(isNeedless func(p string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, items := range r.held {
		for _, p := range items {
			if isNeedless(p) {
				delete(r.memory.heard, r.memory.key(topic, p))
			}
		}
		r.held[topic] = slices.DeleteFunc(items, isNeedless)
	}
}

// Release prints the delayed topics, without the paths that the caller's next message names.
func (r *Reporter) Release(named ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isNamed := func(item string) bool {
		return slices.ContainsFunc(named, func(p string) bool { return strings.HasPrefix(item+"/", p+"/") })
	}
	for _, topic := range r.held.topics() {
		if items := slices.DeleteFunc(r.held[topic], isNamed); len(items) > 0 {
			r.printOnce(topic.line(items))
		}
	}
	r.isHolding = false
	r.held = nil
}

// NoteMention says that the script names a path. If a topic IsOfUpload, that path is new once for each version of
// each such script.
func (r *Reporter) NoteMention(p, version string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.memory.mentioned[p] = version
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
