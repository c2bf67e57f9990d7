package local

import (
	"io"
	"os/exec"
	"syscall"
	"testing"

	"consort/agent/batch"
)

func TestMemoryOfAllProcesses(t *testing.T) {
	const holds = "{ head -c 40m /dev/zero; printf . >&4; cat <&3; } | tail -c 40m >/dev/null"
	cmd := exec.Command(shell, "-c", "exec 3<&0 4>&1; for i in 1 2 3; do "+holds+" & done; wait")
	release, _ := cmd.StdinPipe()
	ready, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { release.Close(); _ = cmd.Wait() }()
	if _, err := io.ReadFull(ready, make([]byte, 3)); err != nil {
		t.Fatal(err)
	}

	p := &process{pid: cmd.Process.Pid}
	p.takeSample()
	var r batch.Record
	if p.samples(nil).AddTo(&r); r.NodeMemoryBytes < 115<<20 || r.NodeMemoryBytes > 160<<20 || r.MaxRSSBytes > 60<<20 {
		t.Errorf("three processes of 40 MiB: got %d MiB in all, and %d MiB as the largest; want about 120 and 40",
			r.NodeMemoryBytes>>20, r.MaxRSSBytes>>20)
	}
}

func TestRoughPeakOfTheAgentIsNotTheJobs(t *testing.T) {
	p := &process{}
	p.memory.inherited = 75 << 20
	p.memory.sampled.Store(2 << 20)
	if got := p.peak(&syscall.Rusage{Maxrss: 75<<10 + 256}); got != 2<<20 {
		t.Errorf("got %d KiB, want the sampled 2048 KiB", got>>10)
	}
}
