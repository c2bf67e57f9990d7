package authortest

import (
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// growing lets a job have up to 6 GiB. It allows no ordinary retry.
const growing = `parameter = [{ name = "n", default = "0" }]
resources.memory = { default = "1 GiB", max = "6 GiB" }
retry.max = 0
`

// takeWith takes the next lease, checks its memory, and reports that its code runs.
func (w *world) takeWith(mebibytes int64) *coordtest.Attempt {
	w.T.Helper()
	a := w.Site.TakeLease()
	if got := a.Resources.MemoryBytes >> 20; got != mebibytes {
		w.T.Fatalf("attempt %d of %q has %d MiB, want %d", a.Epoch, a.Label, got, mebibytes)
	}
	a.Report("running")
	return a
}

// kill reports a kill for memory in the words of the first release.
func kill(a *coordtest.Attempt) {
	message := fmt.Sprintf("the job needed more memory than the %d MiB it had", a.Resources.MemoryBytes>>20)
	a.Fail(definition.ClassDefinition, message, siteapi.Facts{})
}

func TestLimitsOfMoreMemory(t *testing.T) {
	plain, asking := source("mine", "1", growing), source("mine", "1", growing+"retry.more_memory = true")
	open := strings.Replace(source("mine", "1", ""), "format = 1", "format = 2", 1)
	for name, c := range map[string]struct {
		source, flags string
		siteLimit     int64   // MiB
		attempts      []int64 // MiB
		end           string
	}{
		"not asked for":    {plain, "", 0, []int64{1024}, "it had"},
		"the user asks":    {plain, "--more-memory", 0, []int64{1024, 2048, 4096, 6144}, "the maximum for this code"},
		"the user objects": {asking, "--more-memory=no", 0, []int64{1024}, "it had"},
		"the code asks":    {asking, "", 1500, []int64{1024, 1500}, "no site can provide more"},
		"no maximum":       {open, "--more-memory", 3000, []int64{1024, 2048, 3000}, "no site can provide more"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Capabilities.NodeMemoryBytes = c.siteLimit << 20 }
			w.alice.ok(publish, folder(t, c.source, ""))
			id := w.bob.ok("job submit mine " + c.flags)
			for _, mebibytes := range c.attempts {
				kill(w.takeWith(mebibytes))
			}
			if job := w.job(id); job.Phase != "ERROR" || !strings.HasSuffix(job.Error.Message, c.end) {
				t.Errorf("the job is %s with %+v, want ERROR that ends with %q", job.Phase, job.Error, c.end)
			}
		})
	}
}

func TestJobSaysThatMemoryWasRaised(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", growing), ""))
	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
	id := path.Base(b.Submit("/codes/mine", "RESOURCE_MORE_MEMORY", "false", "RESOURCE_MORE_MEMORY", "true"))
	first := w.takeWith(1024)
	kill(first)
	kill(first) // the answer was lost
	w.bob.want(0, "the next attempt gets 2 GiB", "job get", id)
	w.takeWith(2048).Commit(siteapi.Facts{}, coordtest.MainOutput("42"))

	const note = "memory was raised from 1 GiB to 2 GiB, because an attempt was killed"
	if job := w.job(id); job.Resources.MemoryBytes != 1<<30 || job.RaisedMemoryBytes != 2<<30 {
		t.Errorf("asked for %d bytes and got %d, want 1 and 2 GiB", job.Resources.MemoryBytes, job.RaisedMemoryBytes)
	}
	if out := w.bob.want(0, note, "job get", id); !regexp.MustCompile(`\n1 +1 GiB +-\n2 +2 GiB`).MatchString(out) {
		t.Errorf("job get lacks the memory of each attempt:\n%s", out)
	}
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/jobs/"+id), note,
		"<dt>Memory</dt> <dd>1 GiB</dd>", "<dt>Memory</dt> <dd>2 GiB</dd>")
	w.WantWords(w.GetAs(coordtest.Bob, "/rest/mine/"+id+"/results/provjson").Text(),
		"fed:memory", "1073741824", "2147483648", note)
}

func TestRowsStartWithWhatWasEnough(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", growing), ""))
	w.bob.ok("sweep submit mine --name rows --each n=1,2,3 --more-memory")
	var queued string
	testenv.WaitFor(t, "the job of the last row", func() bool {
		queued = w.bob.rows("rows")[2].Job
		return queued != ""
	})

	first, second := w.takeWith(1024), w.takeWith(1024)
	kill(first)
	kill(w.takeWith(2048))
	w.takeWith(4096).Commit(siteapi.Facts{}, coordtest.MainOutput("1"))
	testenv.WaitFor(t, "more memory for the queued row", func() bool { return w.job(queued).RaisedMemoryBytes == 4<<30 })
	w.bob.want(0, "from 1 GiB to 4 GiB, because another row of the sweep needed that much", "job get", queued)

	kill(second) // it skips 2 GiB
	w.bob.ok("sweep submit mine --name rows --each n=1,2,3,4 --more-memory")
	for range 3 {
		w.takeWith(4096).Commit(siteapi.Facts{}, coordtest.MainOutput("2"))
	}
	w.bob.ok("sweep submit mine --name rows --each n=1,2,3,4,5 --more-memory=false")
	w.takeWith(1024)
	w.bob.ok("sweep submit mine --name rows --each n=1,2,3,4,5,6")
	w.takeWith(1024)
}

func TestCodeAsksForItsRows(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", growing+"retry.more_memory = true"), ""))
	w.bob.ok("sweep submit mine --name rows --each n=1")
	kill(w.takeWith(1024))
	w.takeWith(2048).Commit(siteapi.Facts{}, coordtest.MainOutput("1"))
	w.bob.ok("sweep submit mine --name rows --each n=1,2")
	w.takeWith(2048)
	w.bob.ok("sweep submit mine --name rows --each n=1,2,3 --site paris") // other sites may have less
	w.takeWith(1024)
}

func TestMoreMemoryWithoutEffect(t *testing.T) {
	w := newWorld(t)
	w.alice.want(1, "the memory is fixed", publish, folder(t, source("mine", "1", "retry.more_memory = true"), ""))
	w.alice.ok(publish, folder(t, source("mine", "1", ""), ""))
	w.bob.want(0, "has no effect", "job submit mine --more-memory")
	w.bob.want(2, "must be true or false", "job submit mine --more-memory=8GiB")
}
