package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/cmd/consort/cli/streams"
	"consort/shared/shellword"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// This file is about "consort run ./model <input.dat >table.dat".

// findStreams offers the files of standard input and output to the script.
func (r *scriptRun) findStreams() {
	r.asked.IsDetached = r.detach || r.isSbatch
	r.asked.StdinFile = streams.Input(r.In)
	if r.stdout = r.openStdout(); r.stdout != nil {
		r.asked.StdoutFile = r.stdout.Path
	}
}

func (r *scriptRun) openStdout() *streams.Output {
	if r.output == jsonFormat || r.flags.dryRun {
		return nil
	}
	return streams.OpenOutput(r.Out, r.Err)
}

// forgetContinuedOutput is for "for …; do consort run …; done >all.txt", whose first command has recorded the file.
func (r *scriptRun) forgetContinuedOutput() {
	path := streams.Continued(r.Out)
	wasOutput, err := r.record.ForgetStdout(path)
	if err != nil {
		r.notify("Warning: %v", err)
	} else if wasOutput {
		r.notifyLine(sharedOutput, project.Dir{Here: realPath(".")}.Shown(path))
	}
}

// forgetEmptiedOutput is for a file that gets standard output, but is no output of the job, as with "2>&1".
func (r *scriptRun) forgetEmptiedOutput(path string) {
	if r.flags.dryRun || streams.IsAppended(r.Out) {
		return
	}
	if _, err := r.record.ForgetStdout(path); err != nil {
		r.notify("Warning: %v", err)
	}
}

// notePrinted lets "consort status" recognise the files of ">>table.txt" and "| tee table.txt".
func (r *scriptRun) notePrinted(origin *receive.Origin) {
	text := r.printed
	if origin.Stream != nil {
		text = origin.Stream.Written
	}
	step := origin.Step
	if text == nil || step.IsDelivered {
		return
	}

	path := streams.Path(r.Out)
	isTable := path == filepath.Join(step.Dir, step.PrintedTo) && history.IsWithin(path, step.Project)
	isLog := streams.Path(r.Err) == path
	step.Printed = history.Print{
		SHA256: text.SHA256(), Size: text.Size, FirstLine: text.FirstLine(), Ended: time.Now(), IsTable: isTable && !isLog,
	}
	if path != "" {
		step.Printed.End = streams.Stat(r.Out).Size()
		return
	}
	if err := r.record.ForgetRemadeStdout(step); err != nil {
		r.notify("Warning: %v", err)
	}
}

const sharedOutput = "%s is not recorded as an output, because more than one process has written to it."

// noteGap is called when the live log has skipped a part of standard output.
func (r *scriptRun) noteGap(origin *receive.Origin, isRunning bool) {
	if isRunning && !origin.Stream.HasGap {
		r.notifyLine("The job prints more than the live log can hold, so %s has gaps until the job has ended.", origin.Stdout)
	}
	origin.Stream.HasGap = true
}

// checkInput fails if data wait on standard input that the job does not get. It is called again when the job has ended,
// because the program before a pipe may be slow to start.
func (r *scriptRun) checkInput() error {
	isUsed := r.script == nil || r.script.Stdin() != "" || r.flags.rows == "-" || r.isSbatch
	if isUsed || r.hasWarnedOfInput {
		return nil
	}
	waiting := streams.WaitsOn(r.In)
	if waiting == streams.Nothing {
		return nil
	}

	text := "Save the input as a file in the project, and write: consort run SCRIPT <FILE"
	if r.script.IsStdinExcluded() {
		text = "Its file is left out by --without, or by " + project.OptionsFile + "."
	} else if r.script.IsStdinInProject() {
		text = "For this kind of job, write: consort run sh -c 'COMMAND <FILE'"
	}
	err := errors.New("standard input is not passed to the script")
	noInput := "If the script needs no input, add <" + os.DevNull + " to the command."
	switch waiting {
	case streams.Data:
		return &advice{err, text + "\n" + noInput}
	case streams.Inherited: // a loop would repeat the warning for each line
		warning := fmt.Sprintf("Warning: %v %s. %s\n%s", err, safeLine(scriptAmong(r.asked.Words)), text, noInput)
		r.news.Say(news.Topic{Text: warning, IsUrgent: true, IsAside: true})
	default:
		r.hasWarnedOfInput = true
		r.insist("Warning: %v. %s %s", err, text, noInput)
	}
	return nil
}

// forgetStdout keeps "consort status" from vouching for the output of a job that has lacked its input.
func (r *scriptRun) forgetStdout(origin *receive.Origin) {
	if origin.Stdout == "" {
		return
	}
	origin.Step.Printed = history.Print{}
	r.record.Add(origin.Step)
	if _, err := r.record.ForgetStdout(origin.Local(origin.Stdout)); err != nil {
		r.notify("Warning: %v", err)
	}
}

// connectStdout lets an origin write to standard output, if that is the file which its job has as an output.
func (r *scriptRun) connectStdout(origin *receive.Origin) {
	if r.attach != "" {
		r.stdout = r.openStdout()
	}
	if r.stdout != nil && origin.Stdout != "" && r.stdout.Path == origin.Local(origin.Stdout) {
		origin.Stream = r.stdout
	}
}

// attachWords returns what follows --attach in the command that gets all files of a job.
func attachWords(id string, origin *receive.Origin) string {
	if origin.Stdout == "" {
		return id
	}
	here := project.Dir{Here: realPath(".")}
	return id + shellword.Redirections("", here.Shown(origin.Local(origin.Stdout)), shellword.Quote)
}

// isAboutCutStdout reports whether a note concerns only the log, because the result with standard output is whole.
func isAboutCutStdout(job *userapi.Job, note string) bool {
	return slices.ContainsFunc(lastAttempt(job).Logs, func(l userapi.StoredLog) bool {
		return l.Name == "stdout" && strings.HasPrefix(note, siteapi.CutNoteStart(l.Name, l.FullSize))
	})
}

// isData reports whether a program or a file takes standard output. Together with the messages, it is only a log.
func (r *scriptRun) isData(to io.Writer) bool {
	info := streams.Stat(to)
	isLog := r.isSbatch || r.output == jsonFormat || os.SameFile(info, streams.Stat(r.Err))
	return !isLog && info != nil && info.Mode()&fs.ModeCharDevice == 0
}

// checkStdout fails unless the file or the pipe has exactly what the job has printed.
func (r *scriptRun) checkStdout(job *userapi.Job, origin *receive.Origin) error {
	switch {
	case origin.LacksStdout:
		return &advice{
			fmt.Errorf("%s does not have the job's whole standard output", origin.Stdout),
			"Complete it with: consort run --attach " + attachWords(job.ID, origin),
		}
	case origin.Stream != nil && origin.Stream.HasGap:
		return fmt.Errorf("a part of the job's standard output is missing in %s, because the log was too long", origin.Stdout)
	}
	return r.pipeFault
}
