package history

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// The sample is invented. TestReleases has records that the releases have written.
func TestEarlierRecordIsFollowed(t *testing.T) {
	m := newMachine(t, "mkdir -p state/history p; touch p/out")
	original := m.home + "/state/history/1.json"
	write := func(job string, saved time.Time) {
		text := fmt.Sprintf(`{} {"name": "fit", "kind": "run", "id": %[1]q, "dir": %[2]q, "outputs": {%[3]q: {"job": %[1]q}}} {}`,
			job, m.home+"/p", m.home+"/p/out")
		m.must(os.WriteFile(original, []byte(text), 0o600))
		m.must(os.Chtimes(original, saved, saved))
	}
	want := func(when, job string) {
		t.Helper()
		var got string
		for _, s := range m.open("p").Steps() {
			got += s.Outputs[m.home+"/p/out"].Job
		}
		if got != job {
			t.Errorf("%s: the output is from the job %q, want %q", when, got, job)
		}
	}

	write("j1", time.Now().Add(-time.Hour))
	want("at first", "j1")

	write("j2", time.Now().Add(time.Hour))
	want("after a change of the original", "j2")

	r := m.open("p")
	r.Remove(r.Steps()[0])
	want("after the removal of the step", "")
}
