package jobpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
)

// logView is a part of stdout or stderr.
type logView struct {
	Shown   bool   // false: the page has no log
	Attempt uint64 // or jobs.NewestAttempt
	Number  int    // of that attempt in the time line; 0 for jobs.NewestAttempt
	Stream  string
	Tabs    []logTab
	Lines   []logLine
	Status  string // which lines these are

	Earlier, Later, Last string // addresses; "" if there is nothing
	Find                 string
	DownloadURL          string

	page string // address of the job's page
}

// logTab is a link to one of the two logs.
type logTab struct {
	Name, URL string
	Size      string // "" while it grows
	Current   bool
}

// log returns the log that the page shows: the one that its address names, or that of a job whose code runs.
func (v *jobView) log(ctx context.Context, d *jobData) (*logView, error) {
	o := v.options
	isRequested := o.Log != "" || o.Find != "" || o.Line > 0 || o.Attempt != jobs.NewestAttempt
	isRunning := !d.ended() && d.Attempt.GetRunningUs() > 0
	if d.Attempt == nil && !d.RanElsewhere() || !d.HasLogs() || !isRequested && !isRunning {
		return new(logView), nil
	}

	l := &logView{Shown: true, Attempt: o.Attempt, Stream: cmp.Or(o.Log, o.Stream), Find: o.Find, page: d.url}
	text, err := v.openLog(ctx, d, l)
	if content.IsUnreadable(err) {
		l.Status = "This log is damaged or missing on the server."
		return l, nil
	}
	isPrivate := errors.Is(err, jobs.ErrPrivateLog)
	if err != nil && !isPrivate {
		return nil, err
	}
	logs := d.Logs()
	l.DownloadURL = v.path("rest", d.Job.Job.Definition, d.Id, l.Stream)
	for _, a := range d.attempts {
		if a.Epoch == l.Attempt {
			logs, l.Number = a.GetFacts().GetLogs(), slices.Index(d.attempts, a)+1
			l.DownloadURL += fmt.Sprint("?attempt=", a.Epoch)
		}
	}
	for _, name := range []string{"stderr", "stdout"} {
		tab := logTab{Name: name, URL: logAddress(l.page, l.Attempt, name, 0) + logHead, Current: name == l.Stream}
		for _, stored := range logs {
			if stored.Name == name {
				tab.Size = page.Bytes(stored.Size)
			}
		}
		l.Tabs = append(l.Tabs, tab)
	}
	if isPrivate {
		l.Status, l.DownloadURL = "This log can contain a secret of the job, so it is not shared with you.", ""
		if d.IsOnlyPublic() {
			l.Status = "This log is not public."
		}
		return l, nil
	}

	defer text.Close()
	if err := l.read(ctx, text, o); err != nil {
		return nil, err
	}
	switch {
	case text.Left > 0:
		l.Status += fmt.Sprintf(" The log was too long, so %s were removed from its middle.", page.Bytes(text.Left))
	case text.Start > 0:
		l.Status += fmt.Sprintf(" The first %s of the log have not arrived yet, so line numbers start after them.",
			page.Bytes(text.Start))
	}
	return l, nil
}

// openLog opens the log of a view. If the view names none, it chooses one that is not empty: rather stdout while the job
// runs, because a warning must not hide the progress, and rather stderr afterwards.
func (v *jobView) openLog(ctx context.Context, d *jobData, l *logView) (*jobs.LogText, error) {
	if l.Stream != "" {
		return v.Jobs.OpenLog(ctx, v.user, v.id, l.Attempt, l.Stream)
	}
	first, second := "stderr", "stdout"
	if !d.ended() && l.Attempt == jobs.NewestAttempt {
		first, second = second, first
	}

	l.Stream = first
	text, err := v.Jobs.OpenLog(ctx, v.user, v.id, l.Attempt, first)
	if err != nil {
		return nil, err
	}
	if text.Size > 0 {
		v.options.Stream = first
		return text, nil
	}

	other, err := v.Jobs.OpenLog(ctx, v.user, v.id, l.Attempt, second)
	if errors.Is(err, jobs.ErrPrivateLog) {
		return text, nil
	}
	if err != nil || other.Size == 0 {
		return text, err
	}
	l.Stream = second
	v.options.Stream = second
	return other, text.Close()
}

// logSearch is the form to search a log. It is a part of its own, so that new lines do not replace it.
type logSearch struct {
	Action, Stream, Find, DownloadURL string
	Attempt                           uint64
}

// logSearch returns nil if there is nothing to search. The form outlives the log that the page of a running job shows,
// because the reader may be typing when the job ends.
func (v *jobView) logSearch(d *jobData, l *logView) *logSearch {
	stream := cmp.Or(l.Stream, v.options.Stream)
	if stream == "" || l.Shown && l.DownloadURL == "" {
		return nil
	}
	return &logSearch{Action: d.url + logHead, Stream: stream, Find: l.Find, DownloadURL: l.DownloadURL, Attempt: l.Attempt}
}

// logHead is the fragment of the log's heading.
const logHead = "#log-head"

// logAddress returns the address of a part of a log on the page of a job. Without a name, the page chooses the log.
func logAddress(page string, attempt uint64, name string, line int64) string {
	q := url.Values{}
	if name != "" {
		q.Set("log", name)
	}
	if attempt != jobs.NewestAttempt {
		q.Set("attempt", fmt.Sprint(attempt))
	}
	if line > 0 {
		q.Set("line", fmt.Sprint(line))
	}
	return page + "?" + q.Encode()
}

// read reads the lines that the address asks for, and describes them.
func (l *logView) read(ctx context.Context, text *jobs.LogText, o jobOptions) (err error) {
	first, last := text.Lines+1, int64(0)
	switch {
	case o.Find != "":
		return l.search(ctx, text, first)
	case o.Line > 0:
		l.Lines, last, err = linesFrom(text, first, o.Line, logWindow)
		l.Last = logAddress(l.page, l.Attempt, l.Stream, 0) + logHead
	default:
		l.Lines, last, err = lastLines(text, first, logWindow)
	}
	if err != nil {
		return err
	}

	n := len(l.Lines)
	if n == 0 {
		l.Status = "Empty."
		if text.Live {
			l.Status = "No output yet."
		}
		return nil
	}
	from, to := l.Lines[0].Number, l.Lines[n-1].Number
	switch {
	case last == 1:
		l.Status = "1 line."
	case from == 1 && to == last:
		l.Status = page.Number(last) + " lines."
	default:
		l.Status = fmt.Sprintf("Lines %s to %s of %s.", page.Number(from), page.Number(to), page.Number(last))
	}
	if from > first {
		l.Earlier = logAddress(l.page, l.Attempt, l.Stream, max(first, from-logWindow)) + logHead
	}
	if to < last {
		l.Later = logAddress(l.page, l.Attempt, l.Stream, to+1) + logHead
	}
	return nil
}

// searchRun limits a search in a log. The largest logs need much less, unless they are made to be slow.
const searchTime = 5 * time.Second

// search shows the lines that contain a text. Each number links to its place in the log.
func (l *logView) search(ctx context.Context, text io.Reader, first int64) error {
	limited, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	lines, matches, more, err := findLines(contextReader{limited, text}, first, l.Find)
	isStopped := err != nil && limited.Err() != nil && ctx.Err() == nil
	if err != nil && !isStopped {
		return err
	}
	for i := range lines {
		if lines[i].Match {
			from := max(1, lines[i].Number-10)
			lines[i].URL = fmt.Sprintf("%s&line=%d#L%d", logAddress(l.page, l.Attempt, l.Stream, 0), from, lines[i].Number)
		}
	}
	l.Lines, l.Last = lines, logAddress(l.page, l.Attempt, l.Stream, 0)+logHead
	switch {
	case more:
		l.Status = fmt.Sprintf("The first %d lines with “%s”.", matches, l.Find)
	case matches == 1:
		l.Status = fmt.Sprintf("1 line contains “%s”.", l.Find)
	case matches == 0:
		l.Status = fmt.Sprintf("No line contains “%s”.", l.Find)
	default:
		l.Status = fmt.Sprintf("%d lines contain “%s”.", matches, l.Find)
	}
	if isStopped {
		l.Status += " The search took too long and stopped before the end of the log."
	}
	return nil
}

// contextReader stops reading when its context ends.
type contextReader struct {
	ctx context.Context
	in  io.Reader
}

// Read implements io.Reader.
func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}
