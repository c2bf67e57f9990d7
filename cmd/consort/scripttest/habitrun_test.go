package scripttest

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"consort/shared/shellword"
)

// habit is a script of testdata/habits/scripts. It runs under the name "job", and its comments direct the test:
//
//	# want: TEXT           is among the facts of the run with sbatch, which shows that the script does what it should
//	# prepare: COMMANDS    create the other files of the directory
//	# submit: COMMANDS     replace "submit --wait job"; submit stands for sbatch or consort sbatch
//	# meanwhile: COMMANDS  are repeated at the cluster, until they succeed after the end of submit
//	# in place: REASON     the script cannot run in a copy
type habit struct{ name, text string }

func readHabits(t *testing.T, pattern string) (all []habit) {
	files, _ := filepath.Glob("testdata/habits/scripts/" + pattern + ".slurm")
	if len(files) == 0 {
		t.Fatalf("no habit matches %s", pattern)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, habit{strings.TrimSuffix(filepath.Base(file), ".slurm"), string(text)})
	}
	return all
}

func (h habit) comment(key string) string {
	_, rest, _ := strings.Cut(h.text, "\n# "+key+": ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// The ways to submit a script.
const (
	withSbatch = "sbatch"
	onCluster  = "cluster"
	withChdir  = "chdir" // from the laptop
	inCopy     = "copy"  // from the laptop
)

func (h habit) ways() []string {
	if h.comment("in place") != "" {
		return []string{onCluster, withChdir}
	}
	return []string{onCluster, withChdir, inCopy}
}

// runHabit submits a script, and returns the facts of its run.
func (c *cluster) runHabit(t *testing.T, h habit, way string) []string {
	ada := c.ada.in(t)
	laptop := c.laptop.in(t)
	project := "/habits/" + h.name + "/" + way
	dir := "~" + project + "/run"
	prepare := fmt.Sprintf("mkdir -p %s; cd %[1]s; printf %%s %s >job\n%s", dir, shellword.Quote(h.text), h.comment("prepare"))
	ada.ok(prepare)

	submitter := ada
	owner := ada
	command := "consort sbatch"
	switch way {
	case withSbatch:
		command = "sbatch"
	case withChdir:
		laptop.ok(prepare)
		submitter = laptop
		command += " --chdir tycho:" + dir
	case inCopy:
		laptop.ok(prepare)
		submitter = laptop
		owner = laptop
	}

	lines := fmt.Sprintf(`cd %s; CLUSTER=%s; submit() { %s "$@"; }; %s; echo "status: $?"`,
		dir, strings.TrimSuffix(c.For(t).NodePrefix(), "n"), command, cmp.Or(h.comment("submit"), "submit --wait job"))
	shell := "umask 027; bash -c " // as at the cluster
	if submitter == ada {
		shell = "LOGNAME=$USER bash -lc "
	}
	if way == withSbatch {
		shell = "env -i HOME=$HOME USER=$USER SHELL=$SHELL " + shell
	}

	meanwhile := "cd " + dir + "; " + h.comment("meanwhile")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if h.comment("meanwhile") != "" {
		go ada.repeat(ctx, meanwhile)
	}
	said := submitter.ok(shell + shellword.Quote(lines))
	ada.until(meanwhile)

	status := said[strings.LastIndex(said, "status: "):]
	return normalise(append(readFacts(owner, project), status))
}

func (u *user) repeat(ctx context.Context, lines string) {
	for range time.Tick(time.Second) {
		if ctx.Err() != nil {
			return
		}
		_ = u.command(ctx, lines).Run() // it fails until the job is ready
	}
}

// readFacts returns one fact for each line that the command "record" has written, and one for each other file.
func readFacts(owner *user, project string) (facts []string) {
	// On NFS, root cannot read these files, and the listing of a directory is stale until this client changes it.
	archive, err := owner.command(owner.Context(), "cd ~"+project+"; find . -type d -exec touch {} +; "+
		"tar -c --exclude .consort-replaced *").Output()
	if err != nil {
		owner.Fatal(err)
	}

	files := tar.NewReader(bytes.NewReader(archive))
	for {
		file, err := files.Next()
		if err == io.EOF {
			return facts
		}
		if err != nil {
			owner.Fatal(err)
		}
		text, _ := io.ReadAll(files) // Next reports the error

		facts = append(facts, fmt.Sprintf("mode of %s: %s", file.Name, file.FileInfo().Mode()))
		switch {
		case strings.HasSuffix(file.Name, ".record"):
			for line := range strings.Lines(string(text)) {
				facts = append(facts, strings.TrimSpace(line)+" in "+file.Name)
			}
		case file.Name != "run/job":
			facts = append(facts, fmt.Sprintf("file %s: %q", file.Name, text))
		}
	}
}

// firstJobID makes the ids of jobs look like no other number.
const firstJobID = "47110000"

var (
	jobID       = regexp.MustCompile(`4711\d{4}`)
	arrayID     = regexp.MustCompile(`variable SLURM_ARRAY_JOB_ID=(\d+)`)
	startDir    = regexp.MustCompile(`request WorkDir=(\S+)`)
	moment      = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]{8}`)
	otherNumber = regexp.MustCompile(`(RunTime=|_TIME=|_PID=|_PORT=|Sid=[^:]*:)[\d:]+`)

	// Slurm sends SIGCONT after a signal, and complains in the log if the script has exited before that.
	lateSignal = regexp.MustCompile(`slurmstepd\S*: error: _handle_signal_container: failed signal 18 .*?No such process\\n`)
)

// normalise replaces ids, times and the job's directory, and removes a message that depends on timing.
func normalise(facts []string) []string {
	text := strings.Join(facts, "\n")
	for _, m := range startDir.FindAllStringSubmatch(text, -1) {
		text = strings.ReplaceAll(text, m[1], "DIR")
	}
	for _, m := range arrayID.FindAllStringSubmatch(text, -1) {
		text = strings.ReplaceAll(text, m[1], "ID")
	}
	text = lateSignal.ReplaceAllString(text, "")
	text = jobID.ReplaceAllString(text, "ID")
	text = moment.ReplaceAllString(text, "TIME")
	text = otherNumber.ReplaceAllString(text, "${1}N")
	return strings.Split(text, "\n")
}
