package personal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"consort/agent"
	"consort/agent/attempt"
	"consort/agent/doctor"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/agent/login"
	"consort/agent/status"
	"consort/shared/interrupt"
	"consort/shared/retry"
)

// maxLog is the size in bytes at which the log begins anew. One earlier part is kept.
const maxLog = 5 << 20

// logFile opens the log for each line, because agents on several nodes can have written to it.
type logFile string

func (l logFile) Write(line []byte) (int, error) {
	if info, err := os.Stat(string(l)); err == nil && info.Size() > maxLog {
		_ = os.Rename(string(l), string(l)+".1") // or it grows
	}
	f, err := os.OpenFile(string(l), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Write(line)
}

// Run runs the agent until ctx ends. It fails with agent.ErrFenced if one runs already, and after Stop.
func (f Folder) Run(ctx context.Context, version string) error {
	_ = os.Mkdir(f.file("claims"), 0o700) // hold reports an error

	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopNews := make(chan struct{}, 1)
	watcher.Go(func() { f.watchStops(ctx, stopNews) })

	return f.hold(ctx, stopNews, func(ctx context.Context) error {
		logger := slog.New(slog.NewTextHandler(logFile(f.log()), nil)).With("host", host())
		defer interrupt.SurviveHangup(logger)()
		cfg, err := agent.LoadConfig(f.config())
		cfg.Version, cfg.Logger = version, logger
		cfg.RestartProblem = (&cronWatch{folder: f}).problem
		if err == nil {
			err = login.Adopt(ctx)
		}
		if err == nil {
			err = f.checkCluster(ctx)
		}
		if err == nil {
			err = f.provideLarge()
		}
		if err == nil {
			err = checkNode(ctx, cfg)
		}
		if err == nil {
			err = agent.Run(ctx, cfg)
		}
		logger.Info("agent ended", "error", err)
		return err
	})
}

// checkNode keeps an agent that scrontab has started on a node without a network from blocking a better one.
func checkNode(ctx context.Context, cfg agent.Config) error {
	if os.Getenv("SLURM_JOB_ID") == "" {
		return nil
	}
	return unreachable(doctor.Network(ctx, cfg))
}

// start starts the agent unless one runs, and returns its host when it has reached the server.
func (f Folder) start(ctx context.Context, state string) (on string, isNew bool, _ error) {
	before, _ := status.Read(state)
	old, _, _ := f.newest() // without the folder, no agent has run
	if old.isAlive(ctx) {
		return old.host(), false, ctx.Err()
	}
	if old.number > 0 { // so that the new one need not wait again
		_ = os.WriteFile(old.path(), []byte(released), 0o600)
	}
	if f.setting(restartFile) != byService || f.startService(ctx) != nil {
		cmd := exec.Command(f.program(), "personal", "run")
		cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
		if err := cmd.Start(); err != nil {
			return "", false, err
		}
	}

	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end) && retry.Sleep(ctx, 100*time.Millisecond) == nil; {
		s, err := status.Read(state)
		if err == nil && (before == nil || !s.Started.Equal(before.Started)) && !s.LastContact.IsZero() {
			return s.Host, true, nil
		}
		if now, _, _ := f.newest(); now.number > old.number && now.host() == released {
			break
		}
	}
	log, _ := os.ReadFile(f.log())
	if before != nil {
		log = fmt.Appendf(log, "The last agent was process %d on %s; if it hangs, kill it.", before.PID, before.Host)
	}
	return "", false, fmt.Errorf("the agent did not start; the last lines of %s:\n%s", f.log(), log[max(0, len(log)-600):])
}

// Remove ends the agent, and deletes its service and all its files, except undelivered files of jobs.
func (f Folder) Remove(ctx context.Context, out io.Writer) error {
	_ = login.Adopt(ctx) // only scrontab may need its PATH
	f.endRestart(ctx, out)
	if err := f.Stop(ctx); err != nil {
		return err
	}
	if s, err := status.Read(f.file("state")); err == nil {
		for _, j := range s.Jobs {
			if j.Stage == string(journal.Submitted) || j.Stage == string(journal.Running) {
				fmt.Fprintf(out, "Warning: the batch job %s may still be waiting or running; cancel it.\n", j.BatchID)
			}
		}
	}
	if large := f.setting(largeFile); strings.HasPrefix(filepath.Base(large), largePrefix) {
		if err := f.rescueFiles(large, out); err != nil {
			return err
		}
		if err := jobfile.RemoveAll(large, large); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		fmt.Fprintln(out, "Removed", large)
	}
	return nil // NFS keeps a program while it runs, so the caller deletes the folder
}

// rescueFiles moves the undelivered files of jobs out of the large folder.
func (f Folder) rescueFiles(large string, out io.Writer) error {
	parent := filepath.Dir(large)
	if parent == string(f) {
		parent = filepath.Dir(parent)
	}
	to := filepath.Join(parent, "undelivered-"+filepath.Base(large))

	count, err := attempt.Rescue(filepath.Join(large, "jobs"), to)
	if count > 0 {
		fmt.Fprintf(out, "Some jobs have files that were not delivered. They are now in %s; delete that directory "+
			"when you no longer need them.\n", to)
	}
	return err
}
