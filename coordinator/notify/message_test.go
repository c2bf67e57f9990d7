package notify

import (
	"fmt"
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/uws"
)

func newDigest(jobs ...*state.Job) *digest {
	d := &digest{counts: map[uws.Phase]int{}, jobs: map[uws.Phase][]*state.Job{}}
	for _, j := range jobs {
		d.add(j)
		d.notices = append(d.notices, &command.Notice{Job: j.Id, SinceUs: 1})
	}
	return d
}

func TestSubject(t *testing.T) {
	for _, test := range []struct {
		job  *state.Job
		want string
	}{
		{&state.Job{Definition: "fold", Phase: "COMPLETED"}, "Consort: fold completed"},
		{&state.Job{Definition: "fold", Phase: "ERROR", Label: "a\r\nBcc: b"}, `Consort: fold "a  Bcc: b" failed`},
		{&state.Job{Definition: "fold", Phase: "HELD", Label: "x"}, `Consort: fold "x" is held and needs your attention`},
	} {
		if got, _ := newDigest(test.job).text("https://c"); got != test.want {
			t.Errorf("%q, want %q", got, test.want)
		}
	}
}

func TestManyJobs(t *testing.T) {
	var jobs []*state.Job
	for n := range 1000 {
		jobs = append(jobs, &state.Job{Id: fmt.Sprint("j", n), Definition: "fold", Phase: "COMPLETED"})
	}
	jobs[999].Phase, jobs[999].Failure = "ERROR", &state.Failure{Message: "no \x1b[31mfile\nsecond line"}
	d := newDigest(jobs...)
	subject, body := d.text("https://c")
	if subject != "Consort: 1000 jobs are done: 1 failed, 999 completed" {
		t.Errorf("subject %q", subject)
	}
	if strings.Count(body, "https://c/jobs/") != maxListed || !strings.Contains(body, "and 950 more: https://c/jobs\n") ||
		strings.Index(body, "no  [31mfile\n") > strings.Index(body, "completed\n  ") || strings.Contains(body, "second") {
		t.Errorf("body:\n%s", body)
	}
	if d.id() != newDigest(jobs...).id() || d.id() == newDigest(jobs[1:]...).id() {
		t.Error("the id does not name the set of notices")
	}
}

// FuzzText checks that no text of a job adds a line to the mail.
func FuzzText(f *testing.F) {
	f.Add("label", "message")
	f.Add("a\r\nTo: b", "x\u2028y\x00\xff")
	want := strings.Count(jobBody("x", "x"), "\n")
	f.Fuzz(func(t *testing.T, label, message string) {
		body := jobBody(label+"x", "x"+message)
		if got := strings.Count(body, "\n"); got != want || strings.ContainsAny(body, "\r\x00\x1b\u2028") {
			t.Errorf("%d lines, want %d: %q", got, want, body)
		}
	})
}

func jobBody(label, message string) string {
	_, body := jobText(&state.Job{
		Definition: "fold", Phase: "ERROR", Label: label, Failure: &state.Failure{Message: message},
	}, "https://c")
	return body
}

func TestMailHasNoKeys(t *testing.T) {
	job := &state.Job{Definition: "fit.sh", Phase: "COMPLETED", Label: "fit.sh 'http://u:HIDDEN@host/a?token=HIDDEN'"}
	if subject, body := newDigest(job).text("https://c"); strings.Contains(subject+body, "HIDDEN") {
		t.Errorf("want no keys in the mail:\n%s\n%s", subject, body)
	}
}
