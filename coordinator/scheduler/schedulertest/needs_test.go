package schedulertest

import (
	"fmt"
	"io/fs"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// needy are definitions whose jobs need what plain sites do not have.
var needy = map[string]string{
	"gpus":      `resources = { gpus = 2 }`,
	"nodes":     `resources = { nodes = 4 }`,
	"scratch":   `resources = { scratch = "4 TiB" }`,
	"container": `software = [{ name = "stars", image = "registry.example/stars:1" }]`,
	"mpi":       ``,
	"reads":     `input = [{ name = "file" }]`,
	"two":       `software = [{ name = "tool" }, { name = "sky" }, { name = "other" }]`,
	"unpack":    `input = [{ name = "set", unpack = true, required = false }]`,
}

func needyDefinitions() fs.FS {
	files := fstest.MapFS{}
	for name, line := range needy {
		run := "[run]\ncommand = [\"/bin/true\"]\n"
		if name == "mpi" {
			run += "launcher = \"mpi\"\n"
		}
		text := fmt.Sprintf(
			"format = 1\nname = %q\nversion = \"1\"\ntitle = \"Needy\"\n%s\n%s[[output]]\nname = \"answer\"\nmain = true\nfile = \"a\"\n",
			name, line, run,
		)
		files[name+"/definition.toml"] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

// TestJobsGetWhatTheyAskFor: a job waits for a site that has all it needs, and says which site lacks what.
func TestJobsGetWhatTheyAskFor(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.OfflineAfter = time.Hour
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "needy", FS: needyDefinitions()})
	})
	for name, c := range map[string]struct {
		says   string
		serves siteapi.Capabilities
	}{
		"gpus":    {"paris: 2 GPUs are over its limit of 0", siteapi.Capabilities{GPUs: 2}},
		"nodes":   {"paris: 4 nodes are over its limit of 1", siteapi.Capabilities{Nodes: 4}},
		"scratch": {"paris: scratch space 4 TiB is over its limit of 1 TiB", siteapi.Capabilities{ScratchBytes: 5 << 40}},
		"container": {"paris: it cannot run containers", siteapi.Capabilities{
			Features: []string{siteapi.FeatureContainer, siteapi.FeatureImage("stars", "")},
		}},
		"mpi": {"paris: it cannot run MPI jobs", siteapi.Capabilities{Features: []string{siteapi.FeatureMPI}}},
		"unpack": {
			"paris: it cannot run jobs with inputs to unpack", siteapi.Capabilities{Features: []string{siteapi.FeatureUnpack}},
		},
	} {
		job := w.Run(name)
		r := w.Site.PollRequest(64, 1)
		r.Free.Cores, r.Total.Cores = 64, 64
		if got := w.SendPoll(w.Site, r); len(got.Leases) != 0 {
			t.Errorf("%s: leased to a site that cannot serve it", name)
		}
		w.WantReason(job, c.says)
		c.serves.ScratchBytes = max(c.serves.ScratchBytes, r.Capabilities.ScratchBytes)
		c.serves.Features = append(c.serves.Features, r.Capabilities.Features...)
		r.Capabilities, r.Wait = c.serves, 20
		got := w.SendPoll(w.Site, r)
		if len(got.Leases) != 1 || got.Leases[0].Job != coordtest.JobID(job) {
			t.Fatalf("%s: %+v", name, got)
		}
		w.Post(job+"/phase", "PHASE", "ABORT")
		a := coordtest.Attempt{Site: w.Site, Lease: got.Leases[0]}
		if status, e := w.Site.Call(a.Path()+"/close", siteapi.CloseRequest{}, nil); e != nil {
			t.Fatalf("%d %+v", status, e)
		}
	}
}

// TestSoftwareInOnePlace: a job waits for a site that has all its software in one container, or none of it.
func TestSoftwareInOnePlace(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.OfflineAfter = time.Hour
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "needy", FS: needyDefinitions()})
	})
	job, r := w.Run("two"), w.Site.PollRequest(1, 1)
	r.Images = siteapi.Images{"sky": "sha256:1", "tool": ""}
	if got := w.SendPoll(w.Site, r); len(got.Leases) != 0 {
		t.Fatal("leased to a site that cannot serve it")
	}
	w.WantReason(job, "paris: it cannot run sky together with tool, which is not in the same container")

	r.Images, r.Wait = siteapi.Images{"sky": "sha256:1", "tool": "sha256:1"}, 20
	if got := w.SendPoll(w.Site, r); len(got.Leases) != 1 {
		t.Fatalf("%+v", got)
	}
}

func TestReasonNamesSiteWithData(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.OfflineAfter = time.Hour
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "needy", FS: needyDefinitions()})
	})
	busy := w.Site.PollRequest(0, 0)
	busy.Total.Slots, busy.Data = 1, []string{"https://archive.example/"}
	w.SendPoll(w.Site, busy)
	job := w.Run("reads", "file", "https://archive.example/m31")
	w.WantReason(job, "waiting for a free slot")

	other := w.AddSite("meudon")
	free := other.PollRequest(1, 0)
	free.URLs = []string{"https://archive.example/"}
	w.SendPoll(other, free)
	w.WantReason(job, "waiting up to 60 s for the site paris, which has the job's data")
}
