package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/shellword"
)

// This file gets the user's decision on the files that git ignores.

// ignoredFiles has the options about these files.
type ignoredFiles struct {
	with, without []string
	wantsNone     bool

	postponed []selection.Undecided // because a stored sweep continues with its own files
}

func (r *scriptRun) addIgnoredFlags() {
	flags := r.cmd.Flags()
	flags.StringArrayVar(&r.ignored.with, "with-ignored", nil, "upload the files that this `pattern` of .gitignore "+
		"matches, now and in the project's later jobs; repeatable")
	flags.StringArrayVar(&r.ignored.without, "without-ignored", nil, "leave out the files that this `pattern` of "+
		".gitignore matches, now and later; repeatable")
	flags.BoolVar(&r.ignored.wantsNone, "no-ignored", false, "leave out all files that git ignores, now and later, "+
		"and never ask about them")
}

func (r *scriptRun) readIgnoredFlags(ctx context.Context) {
	isTyped := r.cmd.Flags().Changed("no-ignored") && !slices.Contains(r.fromFile, "no-ignored")
	typed := history.Decisions{IsSent: map[string]bool{}, LeavesOthers: isTyped && r.ignored.wantsNone}
	for _, pattern := range r.ignored.with {
		typed.IsSent[selection.PatternName(".", pattern)] = true
	}
	for _, pattern := range r.ignored.without {
		typed.IsSent[selection.PatternName(".", pattern)] = false
	}

	r.asked.Ignored = ownscript.Ignored{
		Typed: typed, Forgets: isTyped, LeavesOthers: r.ignored.wantsNone,
		Ask: func(undecided []selection.Undecided) (map[string]bool, error) { return r.askIgnored(ctx, undecided) },
	}
}

// askIgnored implements ownscript.Ignored.Ask.
func (r *scriptRun) askIgnored(ctx context.Context, undecided []selection.Undecided) (map[string]bool, error) {
	switch {
	case r.flags.dryRun:
		r.notify("This command would ask whether the job needs these files, which git ignores:\n%s", listUndecided(undecided))
		return nil, nil
	case r.continuesSweep(ctx):
		r.ignored.postponed = undecided
		return nil, nil
	case !r.canAsk():
		return nil, r.refuseUndecided(undecided)
	}

	r.printMessage("Git ignores these files. They can be data that the job needs, or secrets that must stay here.\n" +
		listUndecided(undecided))
	for {
		answer, err := r.ask(ctx, `Which do this project's jobs need? Type their numbers, "all" or "none": `)
		if err != nil || strings.TrimSpace(answer) == "" {
			return nil, r.refuseUndecided(undecided)
		}
		if answers := readChoice(answer, undecided); answers != nil {
			r.acceptsLarge = amountOf(undecided, answers).IsLarge()
			r.notify("Consort remembers this. To change it, use --with-ignored PATTERN or --without-ignored PATTERN.")
			return answers, nil
		}
	}
}

// continuesSweep reports whether the command may only finish a stored sweep, which has its files already.
func (r *scriptRun) continuesSweep(ctx context.Context) bool {
	if r.asked.Sweep == "" || r.flags.replace || r.onlyFailed {
		return false
	}
	_, err := r.c.Sweep(ctx, r.asked.Sweep)
	return err == nil
}

func listUndecided(undecided []selection.Undecided) string {
	const examples = 3
	var lines []string
	for i, u := range undecided {
		line := fmt.Sprintf("%3d  %s (%s)", i+1, u.Pattern, u.Amount)
		if !slices.Equal(u.Paths, []string{u.Pattern}) {
			line += ": " + strings.Join(u.Paths[:min(len(u.Paths), examples)], ", ")
		}
		if len(u.Paths) > examples {
			line += ", ..."
		}
		lines = append(lines, safeLine(line))
	}
	return strings.Join(lines, "\n")
}

// readChoice returns whether each pattern is sent, or nil for an answer that it does not understand.
func readChoice(answer string, undecided []selection.Undecided) map[string]bool {
	answer = strings.ToLower(strings.TrimSpace(answer))
	isSent := map[string]bool{}
	for _, u := range undecided {
		isSent[u.Pattern] = answer == "all"
	}
	if answer == "all" || answer == "none" {
		return isSent
	}

	for word := range strings.FieldsSeq(strings.ReplaceAll(answer, ",", " ")) {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 || n > len(undecided) {
			return nil
		}
		isSent[undecided[n-1].Pattern] = true
	}
	return isSent
}

func amountOf(undecided []selection.Undecided, isSent map[string]bool) (sum selection.Amount) {
	for _, u := range undecided {
		if isSent[u.Pattern] {
			sum = sum.Plus(u.Amount)
		}
	}
	return sum
}

// refuseUndecided returns the error that stands for the question.
func (r *scriptRun) refuseUndecided(undecided []selection.Undecided) error {
	var patterns []string
	for _, u := range undecided {
		patterns = append(patterns, u.Pattern)
	}
	send := r.optionText("with-ignored", patterns...)
	if amountOf(undecided, readChoice("all", undecided)).IsLarge() {
		send += r.optionText("yes")
	}

	return &advice{
		errors.New("git ignores some files, and only you know whether the job needs them"),
		listUndecided(undecided) + "\nNothing was started. Decide once on each pattern, with options such as these:" +
			"\n  to upload them all:     " + safeLine(send) +
			"\n  to leave them all out:  " + safeLine(r.optionText("without-ignored", patterns...)) +
			"\n  never to be asked:      " + r.optionText("no-ignored") +
			" (or no_ignored = true in the table [run] of " + project.OptionsFile + ")",
	}
}

// optionText writes an option as the caller would type it, after a space.
func (r *scriptRun) optionText(name string, values ...string) (text string) {
	if r.python != nil {
		return pythonOptionText(name, values)
	}
	if values == nil {
		return " --" + name
	}
	for _, value := range values {
		text += " --" + name + " " + shellword.Quote(value)
	}
	return text
}

func pythonOptionText(name string, values []string) string {
	keyword := " " + strings.ReplaceAll(name, "-", "_") + "="
	if values == nil {
		return keyword + "True,"
	}
	var quoted []string
	for _, value := range values {
		quoted = append(quoted, strconv.Quote(value))
	}
	return keyword + "[" + strings.Join(quoted, ", ") + "],"
}
