package interrupt

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// TestMain runs the test binary as a program that stops slowly, if INTERRUPT_TEST_CHILD is set.
func TestMain(m *testing.M) {
	if os.Getenv("INTERRUPT_TEST_CHILD") == "" {
		os.Exit(m.Run())
	}
	ctx := Context()
	os.Stdout.WriteString("ready\n")
	<-ctx.Done()
	os.Stdout.WriteString("stopping\n")
	if os.Getenv("INTERRUPT_TEST_CHILD") == "hangs" {
		select {}
	}
	var more [1]byte
	os.Stdin.Read(more[:]) // until the test has sent its second signal
	os.Exit(0)
}

// startChild starts the test binary as such a program. expect reads the next line of its output.
func startChild(t *testing.T, behaviour string) (cmd *exec.Cmd, expect func(line string)) {
	cmd = exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "INTERRUPT_TEST_CHILD="+behaviour)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	return cmd, func(line string) {
		got := make([]byte, len(line)+1)
		for n := 0; n < len(got); {
			m, err := out.Read(got[n:])
			if err != nil {
				t.Fatalf("read %q: %v", got[:n], err)
			}
			n += m
		}
		if string(got) != line+"\n" {
			t.Fatalf("the child prints %q, want %q", got, line)
		}
	}
}

func TestSignalTwice(t *testing.T) {
	cmd, expect := startChild(t, "stops")
	expect("ready")
	cmd.Process.Signal(syscall.SIGTERM)
	expect("stopping")
	cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil { // the child does not wait for input: standard input is /dev/null
		t.Errorf("a signal that was repeated immediately changed the exit status: %v", err)
	}
}

func TestSecondSignalEndsAHangingProgram(t *testing.T) {
	cmd, expect := startChild(t, "hangs")
	expect("ready")
	cmd.Process.Signal(os.Interrupt)
	expect("stopping")
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	// Not without a pause: with the race detector, a signal during the change of its handler can crash the child.
	again := time.Tick(2 * repeatDelay)
	for {
		select {
		case <-ended:
			status := cmd.ProcessState.Sys().(syscall.WaitStatus)
			if !status.Signaled() || status.Signal() != syscall.SIGINT {
				t.Errorf("ended with %v, want an interrupt", cmd.ProcessState)
			}
			return
		case <-again:
			cmd.Process.Signal(os.Interrupt)
		}
	}
}
