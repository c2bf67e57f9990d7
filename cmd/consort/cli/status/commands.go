package status

import (
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/shellword"
)

// This file writes the lines to paste. They have no text from a server except valid ids.

// commandWriter writes the commands of a Project.
type commandWriter struct {
	*Project
	Shell
	variables map[*task]string // for the new jobs that later commands name
	isLater   map[*task]bool   // its command must name a job whose id is not known yet
}

func (p *Project) commands(shell Shell) []string {
	w := commandWriter{p, shell, map[*task]string{}, map[*task]bool{}}
	for _, t := range p.tasks {
		for _, n := range t.needs {
			namesNewJob := n.reference != "" && isJob(n.reference) && n.mustRun
			switch {
			case w.isLater[n.task], namesNewJob && hasStreams(n.last()): // --detach would give its id, but drop its streams
				w.isLater[t] = true
			case namesNewJob && w.variables[n.task] == "":
				w.variables[n.task] = fmt.Sprint("job", len(w.variables)+1)
			}
		}
	}

	lines := []string{}
	for _, t := range failuresLast(p.tasks) {
		lines = append(lines, w.linesOf(t)...)
	}
	return lines
}

func hasStreams(s *history.Step) bool { return s.Stdin != "" || s.Stdout != "" }

func (w commandWriter) linesOf(t *task) []string {
	s := t.last()
	switch {
	case !t.mustRun && t.awaited == nil:
		return nil
	case !t.mustRun && s.Sweep == "":
		return []string{w.attach(t.awaited, w.quote(t.awaited.ID))}
	case t.obstacle != "":
		return nil
	case w.isLater[t]:
		w.warnf("After these commands, run consort status again to get the command for %s.", title(s))
		return nil
	case s.Kind == history.Download:
		return []string{"consort " + w.join(s, slices.Concat(s.Words, []string{"-d", w.shown(s.Dir)}))}
	}

	variable := w.variables[t]
	words := optionWords(w.optionsOf(t))
	switch {
	case variable != "":
		words = append(words, "--detach")
	case s.Sweep != "" && t.mustForce:
		words = append(words, "--again")
	case s.Sweep != "":
		words = append(words, "--replace")
	}
	if strings.HasPrefix(s.Words[0], "-") {
		words = append(words, "--")
	}
	words = append(words, s.Words...)

	command := "consort run " + w.join(s, words) + shellword.Redirections(s.Stdin, s.Stdout, w.quote)
	line := w.line(w.shown(s.Dir), variable, command)
	if variable == "" {
		return []string{line}
	}
	return []string{line, w.attach(s, `"$`+variable+`"`)}
}

// attach returns the command that delivers the files of a job. It works in any directory, unless it names a file.
func (w commandWriter) attach(s *history.Step, quotedJob string) string {
	command := "consort run --attach " + quotedJob
	dir := "."
	for _, o := range s.Options {
		if o.Name == "server" || o.Name == "token-file" {
			command += " --" + o.Name + " " + w.quote(o.Value)
			dir = w.shown(s.Dir)
		}
	}
	if s.Stdout != "" {
		command += shellword.Redirections("", s.Stdout, w.quote)
		dir = w.shown(s.Dir)
	}
	return w.line(dir, "", command)
}

// optionsOf returns the recorded options. A --with for a deleted input would be refused, and lacking files are added.
func (p *Project) optionsOf(t *task) []history.Option {
	s := t.last()
	options := slices.Clone(s.Options)
	if s == t.done {
		for _, path := range p.record.LoadInputs(s).Additions() {
			options = append(options, history.Option{Name: "with", Value: path})
		}
	}
	return slices.DeleteFunc(options, func(o history.Option) bool { return o.Name == "with" && t.isDeleted(s.Local(o.Value)) })
}

// isDeleted reports whether a path is missing, and no earlier step will write there.
func (t *task) isDeleted(path string) bool {
	isWritten := slices.ContainsFunc(t.needs, func(n need) bool { return history.IsWithin(n.path, path) })
	return !isWritten && !exists(path) && !strings.ContainsAny(path, "*?[{")
}

func optionWords(options []history.Option) (words []string) {
	for _, o := range options {
		switch {
		case !o.IsSwitch:
			words = append(words, "--"+o.Name, o.Value)
		case o.Value == "true":
			words = append(words, "--"+o.Name)
		default:
			words = append(words, "--"+o.Name+"="+o.Value)
		}
	}
	return words
}

func (w commandWriter) join(s *history.Step, words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = w.withNewestJob(s, word)
	}
	return strings.Join(quoted, " ")
}

// withNewestJob quotes a word. A reference to a job that was repeated since, or will be, names the new job.
func (w commandWriter) withNewestJob(s *history.Step, word string) string {
	for job := range s.References {
		before, after, isNamed := strings.Cut(word, ":"+job+"/")
		source, _ := w.referenced(s, job)
		switch {
		case !isNamed || source == nil:
		case w.variables[source] != "":
			return w.around(before+":", w.variables[source], "/"+after)
		case source.awaited != nil:
			return w.quote(before + ":" + source.awaited.ID + "/" + after)
		case source.done != nil:
			return w.quote(before + ":" + source.done.ID + "/" + after)
		}
	}
	return w.quote(word)
}
