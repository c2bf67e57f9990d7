package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/shared/testenv"
)

// TestMistakesOfOperators checks what the program prints. Package cluster tests the mistakes that need several nodes,
// or another clock.
func TestMistakesOfOperators(t *testing.T) {
	n := newInstallation(t)
	n.start()
	job := n.createJob()
	n.wantRefused("in use by another process")
	n.stop()

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct{ mistake, want string }{
		{`printf '[cluster]\npear = ":7000"\n' >>c.toml`, "c.toml:7"},
		{fmt.Sprintf(`printf '[cluster]\npeer = "%s"\n' >>c.toml`, taken.Addr()), "choose another address for cluster.peer"},
		{`rm -r data/* && touch data/thesis.tex`, "choose an empty directory"},
		{`sed -i 's/"cluster": "/&x/' data/FORMAT`, "another cluster"},
		{`sed -i 's/"format": /&9/' data/FORMAT`, "newer version"},
		{`truncate -s 9 data/FORMAT`, "backup"},
		{`truncate -s 9 data/pki/cluster.key`, "cluster.key"},
		{`truncate -s 99 data/state/*/*.sst`, "backup"},
		{`truncate -s 99 data/raft/log/*.wal`, "backup"},
		{`truncate -s 0 data/raft/log/wal-meta.db`, "backup"},
		{`truncate -s 8192 data/raft/log/wal-meta.db`, "backup"},
	} {
		n.sh("mkdir good && cp -a data c.toml good && " + c.mistake)
		// The two databases change their files when they are opened.
		const list = `find data -type f ! -path '*/state/*' ! -name wal-meta.db -printf '%p %s\n' | sort`
		before := n.sh(list)
		n.wantRefused(c.want)
		if after := n.sh(list); after != before {
			t.Errorf("%s: the files\n%s\nhave become\n%s", c.mistake, before, after)
		}
		n.sh("rm -r data && mv good/* . && rmdir good")
	}

	n.checkSuddenlyFullDisk(job)
}

// checkSuddenlyFullDisk fills the disk while the node runs, and makes it write.
func (n *installation) checkSuddenlyFullDisk(job string) {
	n.start()
	other := n.createJob()
	n.sh("! cat /dev/zero >filler")
	if answer, err := http.PostForm(n.url+other, map[string][]string{"ACTION": {"DELETE"}}); err == nil {
		answer.Body.Close()
	}
	n.wantEnd(n.cmd, "the disk is full")

	n.sh("rm filler")
	n.start()
	defer n.stop()
	answer, err := http.Get(n.url + job)
	if err != nil || answer.StatusCode != http.StatusOK {
		n.t.Fatalf("the job after the full disk: %+v, %v", answer, err)
	}
	answer.Body.Close()
}

// installation is the program with a configuration and a data folder on a small disk.
type installation struct {
	t            *testing.T
	program, dir string
	cmd          *exec.Cmd // of the last start
	url          string
}

func newInstallation(t *testing.T) *installation {
	testenv.NeedRoot(t, "to mount a small disk")
	n := &installation{t: t, program: testenv.Build{}.Programs(t).Consort, dir: t.TempDir()}
	if err := syscall.Mount("tmpfs", n.dir, "tmpfs", 0, "size=200m"); err != nil {
		testenv.Skip(t, fmt.Sprintf("needs the right to mount a small file system: %v", err))
	}
	t.Cleanup(func() { _ = syscall.Unmount(n.dir, syscall.MNT_DETACH) })
	writeOwn(t, filepath.Join(n.dir, "c.toml"),
		"data = 'data'\nhttp = '127.0.0.1:0'\nsftp = '127.0.0.1:0'\nexamples = true\nanonymous = true\n")
	return n
}

func (n *installation) sh(commands string) string {
	cmd := exec.Command("sh", "-c", commands)
	cmd.Dir = n.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

func (n *installation) launch() (*exec.Cmd, io.Reader) {
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Minute)
	n.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, n.program, "coordinator", "--config", filepath.Join(n.dir, "c.toml"))
	cmd.Stderr = new(bytes.Buffer)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return cmd, out
}

func (n *installation) start() {
	var out io.Reader
	n.cmd, out = n.launch()
	if _, err := fmt.Fscanf(bufio.NewReader(out), "ready http=%s", &n.url); err != nil {
		n.t.Fatalf("start: %v, %v\n%s", err, n.cmd.Wait(), n.cmd.Stderr)
	}
}

func (n *installation) stop() {
	_ = n.cmd.Process.Signal(os.Interrupt)
	_ = n.cmd.Wait() // on a busy machine, a stop can exceed its time limit
}

// createJob returns the path of a new job.
func (n *installation) createJob() string {
	answer, err := http.PostForm(n.url+"/rest/probe", nil)
	if err != nil || answer.StatusCode != http.StatusOK {
		n.t.Fatalf("create a job: %+v, %v", answer, err)
	}
	answer.Body.Close()
	return "/rest/probe/" + path.Base(answer.Request.URL.Path)
}

func (n *installation) wantRefused(text string) {
	cmd, _ := n.launch()
	n.wantEnd(cmd, text)
}

// wantEnd waits for the status 1 and one line with a text, in addition to the log.
func (n *installation) wantEnd(cmd *exec.Cmd, text string) {
	err := cmd.Wait()
	var lines []string
	for line := range strings.Lines(fmt.Sprint(cmd.Stderr)) {
		if !strings.HasPrefix(line, "{") {
			lines = append(lines, line)
		}
	}
	message := strings.Join(lines, "")
	n.t.Logf("%.600s", message)
	if cmd.ProcessState.ExitCode() != 1 || len(lines) != 1 || !strings.Contains(message, text) {
		n.t.Errorf("%v and %d lines; want one with %q", err, len(lines), text)
	}
}
