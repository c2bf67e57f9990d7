package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/usertext"
	"consort/shared/uws"
)

const (
	maxMailJobs = 10_000 // that one mail reports
	maxListed   = 50     // of these, the jobs that it lists
	maxError    = 300    // bytes of an error message
)

// outcomes are the words for how jobs are done, in the order of a mail.
var outcomes = []struct {
	phase      uws.Phase
	one, count string
}{
	{uws.Held, "is held and needs your attention", "held"},
	{uws.Error, "failed", "failed"},
	{uws.Aborted, "was aborted", "aborted"},
	{uws.Completed, "completed", "completed"},
	{uws.Archived, "ended; its files are deleted", "archived"},
}

func outcome(j *state.Job) string {
	for _, o := range outcomes {
		if string(o.phase) == j.Phase {
			return o.one
		}
	}
	return j.Phase
}

// digest is what a mail reports.
type digest struct {
	notices []*command.Notice
	total   int                        // jobs that exist
	counts  map[uws.Phase]int          // of all jobs
	jobs    map[uws.Phase][]*state.Job // the first maxListed of each phase
	sweeps  []*state.Sweep
}

// readDigest reads the notices of an owner with their jobs.
func readDigest(v *state.View, owner string) (*digest, error) {
	d := &digest{counts: map[uws.Phase]int{}, jobs: map[uws.Phase][]*state.Job{}}
	var err error
	if d.notices, err = v.Notices(state.NotifyMail, owner, maxMailJobs); err != nil {
		return nil, err
	}
	for _, n := range d.notices {
		j, s, err := readSubject(v, n)
		if err != nil {
			return nil, err
		}
		if s != nil {
			s = proto.CloneOf(s)
			s.Definition = shownName(v, s.Definition, s.DefinitionVersion)
			d.sweeps = append(d.sweeps, s)
		}
		if j != nil {
			j = proto.CloneOf(j)
			j.Definition = shownName(v, j.Definition, j.DefinitionVersion)
			d.add(j)
		}
	}
	return d, nil
}

// shownName returns the name of a code in a mail. The title of a script is the start of its command.
func shownName(v *state.View, name, version string) string {
	if !ids.IsScript(name) {
		return name
	}
	record, _ := v.Definition(name, version) // without it, the name lacks only its ending
	return plain(script.ShownName(name, record.GetTitle()))
}

func (d *digest) add(j *state.Job) {
	phase := uws.Phase(j.Phase)
	d.total++
	d.counts[phase]++
	if len(d.jobs[phase]) < maxListed {
		d.jobs[phase] = append(d.jobs[phase], j)
	}
}

// listed returns the jobs that the mail lists. Those that need attention are first.
func (d *digest) listed() []*state.Job {
	var listed []*state.Job
	for _, o := range outcomes {
		listed = append(listed, d.jobs[o.phase]...)
	}
	return listed[:min(len(listed), maxListed)]
}

// id returns the same text for the same notices.
func (d *digest) id() string {
	hash := sha256.New()
	for _, n := range d.notices {
		fmt.Fprintln(hash, n.Job, n.SinceUs)
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

// text returns subject and body of the mail. pages is the address of the web pages.
func (d *digest) text(pages string) (subject, body string) {
	if len(d.sweeps) > 0 {
		return d.textWithSweeps(pages)
	}
	return d.jobsText(pages)
}

func (d *digest) jobsText(pages string) (subject, body string) {
	jobs := d.listed()
	if d.total == 1 {
		return jobText(jobs[0], pages)
	}

	var counts []string
	for _, o := range outcomes {
		if n := d.counts[o.phase]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, o.count))
		}
	}
	subject = fmt.Sprintf("Consort: %d jobs are done: %s", d.total, strings.Join(counts, ", "))

	var b strings.Builder
	fmt.Fprintf(&b, "%d of your jobs are done: %s.\n", d.total, strings.Join(counts, ", "))
	for _, j := range jobs {
		fmt.Fprintf(&b, "\n%s %s\n", title(j), outcome(j))
		if problem := firstLine(j); problem != "" {
			fmt.Fprintf(&b, "  %s\n", problem)
		}
		fmt.Fprintf(&b, "  %s\n", jobURL(pages, j))
	}
	if more := d.total - len(jobs); more > 0 {
		fmt.Fprintf(&b, "\nand %d more: %s/jobs\n", more, pages)
	}
	b.WriteString("\n-- \nYou asked for this email when you created these jobs. To get no email for future jobs, " +
		"leave out --notify, or clear\n\"Mail me when it is done\" in the form.\n")
	return subject, b.String()
}

// jobText returns the mail about a single job.
func jobText(j *state.Job, pages string) (subject, body string) {
	var b strings.Builder
	fmt.Fprintf(&b, "Your job %s %s.\n", title(j), outcome(j))
	if problem := firstLine(j); problem != "" {
		fmt.Fprintf(&b, "\n  %s\n", problem)
	}
	fmt.Fprintf(&b, "\n%s\n", jobURL(pages, j))
	if uws.Phase(j.Phase) == uws.Held {
		fmt.Fprintf(&b, "\nYou will get no more emails about this job. If you run it again and want another email, "+
			"use\nconsort job notify %s mail\n", j.Id)
	}
	b.WriteString("\n-- \nYou asked for this email when you created the job. To get no email for future jobs, leave " +
		"out --notify, or clear\n\"Mail me when it is done\" in the form.\n")
	return fmt.Sprintf("Consort: %s %s", title(j), outcome(j)), b.String()
}

// title returns the code and the label of a job. Mails pass through relays, so they have no keys.
func title(j *state.Job) string {
	if j.Label == "" {
		return j.Definition
	}
	return fmt.Sprintf("%s \"%s\"", j.Definition, plain(study.TitleWithoutKeys(j.Label)))
}

// firstLine returns the first line of why a job did not complete.
func firstLine(j *state.Job) string {
	if uws.Phase(j.Phase) == uws.Completed {
		return ""
	}
	line, _, _ := strings.Cut(strings.TrimSpace(cmp.Or(j.Failure.GetMessage(), j.Reason)), "\n")
	return usertext.Clip(plain(line), maxError)
}

// plain replaces control characters, which could begin a new line or change what a terminal shows.
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || r == '\u2028' || r == '\u2029' {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
}

func jobURL(pages string, j *state.Job) string { return pages + "/jobs/" + j.Id }
