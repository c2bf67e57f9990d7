package worldtest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/shellword"
	"consort/shared/testenv"
)

var finalPhase = regexp.MustCompile(`(?m)^phase +(COMPLETED|ERROR|ABORTED|ARCHIVED)`)

// TestFreeSiteTakesJobsWithPackages has three coordinators and two sites. Somebody else fills the Slurm of "full", so the
// batch job that installs the packages never starts there. The disk of "small" cannot hold the inputs of all jobs.
func TestFreeSiteTakesJobsWithPackages(t *testing.T) {
	const jobs = 30
	author := testenv.NeedChannel(t)
	testenv.NeedRoot(t, "to mount a small disk")
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1})
	other := cluster.Run("sbatch", "--parsable", "--exclusive", "--output=/dev/null", "--wrap=sleep 3600")

	o := &observatory{T: t, old: programs(t), client: programs(t).Consort}
	o.standalone = o.newNode(clusterConfig(t))
	o.share(t)
	o.startCoordinator(t, "")
	o.server = o.url
	o.addNode()
	o.lead(o.addNode())
	consort := shellword.Join(slices.Concat([]string{"env"}, author, []string{o.client})) + " "
	o.must(os.CopyFS(o.dir, os.DirFS("testdata/packages")))
	o.says(consort+"definition publish maximum", "maximum@1")

	disk := filepath.Join(o.dir, "disk")
	o.must(os.Mkdir(disk, 0o700))
	o.must(syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=80m"))
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	cluster.Run("chown", sitetest.Account, disk)
	addSite := func(name, system, dir string) *releaseSite {
		site := &releaseSite{dir: dir, program: o.programs.Agent, enter: cluster.EnterAsAccount()}
		o.atSite(site, o.field(o.shell(consort+"-q site add -o json "+name), "token"),
			"enroll", "--server", o.url, "--token-file", "-", "--batch", system, "--dir", dir, "--work", dir+"/work")
		o.allow(site, "maximum")
		return site
	}
	full, small := addSite("full", "slurm", filepath.Join(o.dir, "full")), addSite("small", "local", disk+"/small")
	o.says(`sed -i -e '/^\(slots\|cores\) =/d' -e '/^\[batch\]/a slots = 2' ` + small.configFile())

	// The first jobs must wait at the full site, so the small one starts later.
	o.startSite(full, o.programs)
	series, err := filepath.Abs(sunspots)
	o.must(err)
	m51, err := os.ReadFile("../../../examples/pipeline/m51/m51.fits")
	o.must(err)
	want := map[string]string{}
	for i := range jobs {
		image := append(bytes.Repeat(m51, 6), byte(i))
		o.must(os.WriteFile(filepath.Join(o.dir, "image.fits"), image, 0o600))
		from := 1700 + 10*i
		job := o.asOperator("job", "submit", "maximum", "-q", "-p", fmt.Sprint("from=", from),
			"-f", "series=@"+series, "-f", "image=@image.fits")
		want[job] = fmt.Sprintf("%d\n%x  -", mostActiveYear(t, from), sha256.Sum256(image))
	}
	eventually(o, "the installation waits in Slurm", func() error {
		if queue := cluster.Run("squeue", "--noheader", "--states=pending", "--format=%i"); queue == "" {
			return fmt.Errorf("no job is pending; the agent's log: %s", full.agent.log.String())
		}
		return nil
	})
	o.startSite(small, o.programs)

	moved := 0
	for job, want := range want {
		var shown string
		eventuallyWithin(o, 3*waitLimit, "the job ends", func() error {
			if shown = o.shell(consort + "job get " + job); !finalPhase.MatchString(shown) {
				return fmt.Errorf("it is:\n%s", shown)
			}
			return nil
		})
		if !strings.Contains(finalPhase.FindString(shown), "COMPLETED") {
			t.Fatalf("want the phase COMPLETED, got:\n%s\nits standard error:\n%s", shown, o.shell(consort+"job logs --stderr "+job))
		}
		if strings.Contains(shown, "for the installation of its packages") {
			moved++
		}
		got := o.shell(consort + "job results get " + job + " -d " + job + " >/dev/null 2>&1; cat " + job + "/out.txt")
		if got != want {
			t.Errorf("the result of %s is %q, want %q", job, got, want)
		}
	}
	if moved == 0 {
		t.Error("no job has moved while it waited for its packages, want those of the full site")
	}
	if log := small.agent.log.String(); !strings.Contains(log, "from the input cache") || strings.Contains(log, "was full") {
		t.Error("want that the small site deletes cached inputs before its disk is full")
	}
	eventually(o, "only the other person's job is left in Slurm", func() error {
		if queue := cluster.Run("squeue", "--noheader", "--format=%i %T"); queue != other+" RUNNING" {
			return fmt.Errorf("the queue has %q", queue)
		}
		return nil
	})
}

// mostActiveYear returns the year with the most sunspots among eleven years.
func mostActiveYear(t *testing.T, from int) (year int) {
	text, err := os.ReadFile(sunspots)
	if err != nil {
		t.Fatal(err)
	}
	most := -1.0
	for line := range strings.FieldsSeq(string(text)) {
		first, second, _ := strings.Cut(line, ",")
		y, _ := strconv.Atoi(first) // 0 for the header
		activity, _ := strconv.ParseFloat(second, 64)
		if y >= from && y < from+11 && activity >= most {
			year, most = y, activity
		}
	}
	return year
}
