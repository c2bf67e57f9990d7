package personal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"consort/agent/systemd"
	"consort/shared/userapi"
)

// The values of Options.Restart.
const (
	byService  = "systemd"
	byScrontab = "scrontab"
	byHand     = "none"
)

// arrangeRestart sets up what starts the agent after its end, and says so.
func (s *setup) arrangeRestart(ctx context.Context) (text string, err error) {
	how := cmp.Or(s.Restart, s.setting(restartFile))
	if how == "" && systemd.Linger(ctx) {
		how = byService
	} else if how == "" && suitsCron(ctx) {
		how = byScrontab // elsewhere, the agent would take a compute node
	}
	switch how {
	case byService:
		text, err = "A systemd user service restarts it; loginctl enable-linger is switched on for this.", s.addService(ctx)
	case byScrontab:
		if s.isCronDisabled(ctx) {
			fmt.Fprintf(s.Out, "Warning: %s. Enabling it again.\n", cronDisabled)
		}
		text, err = "Your scrontab restarts it within 15 minutes.", s.changeTable(ctx, s.Out, s.cronEntry(ctx))
	}
	if err == nil && how != s.setting(restartFile) {
		s.endRestart(ctx, s.Out)
		err = s.set(restartFile, how)
	}
	if err != nil && s.Restart == "" {
		fmt.Fprintf(s.Out, "Warning: %s cannot restart the agent: %v\n", how, err)
		text, err = "", nil
	}
	return cmp.Or(text, "It will not be restarted automatically. If it stops, your jobs keep running; to get "+
		"their results"+strings.Replace(userapi.RestartAdvice(s.Site), ";", ",", 1)), err
}

// name identifies the site among those of all federations.
func (f Folder) name() string {
	return largePrefix + filepath.Base(string(f)) + "-" + filepath.Base(filepath.Dir(string(f)))
}

func (f Folder) unitFile(folder string) string {
	units, _ := systemd.UserDirectory() // the agent has a home folder
	return filepath.Join(units, folder, f.name()+".service")
}

// unit is for one node: all login nodes read it, but on the others it would end with the user's login.
func (f Folder) unit() string {
	return fmt.Sprintf(`[Unit]
Description=Consort agent of a personal site
ConditionHost=%s

[Service]
ExecStart=%s personal run
Restart=always
RestartSec=30
RestartPreventExitStatus=3
SuccessExitStatus=3
KillMode=process

[Install]
WantedBy=default.target
`, host(), systemd.Quote(f.program()))
}

func (f Folder) addService(ctx context.Context) error {
	unit, _ := os.ReadFile(f.unitFile(""))
	c, _, _ := f.newest()
	if strings.Contains(string(unit), "ConditionHost="+c.host()+"\n") && c.host() != host() && c.isAlive(ctx) {
		return nil // it is that of the node on which the agent runs
	}
	if !systemd.Linger(ctx) {
		return errors.New("this computing centre stops a user's services at logout")
	}
	path := f.unitFile("")
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path, []byte(f.unit()), 0o644); err != nil {
		return err
	}
	return systemd.Control(ctx, "enable", filepath.Base(path))
}

func (f Folder) startService(ctx context.Context) error {
	if text, err := os.ReadFile(f.unitFile("")); string(text) != f.unit() {
		return cmp.Or(err, errors.New("the agent's systemd service was set up for another login node"))
	}
	return systemd.Control(ctx, "restart", filepath.Base(f.unitFile("")))
}

func (f Folder) endRestart(ctx context.Context, out io.Writer) {
	var err error
	switch f.setting(restartFile) {
	case byService:
		_ = systemd.Control(ctx, "disable", "--now", filepath.Base(f.unitFile(""))) // on its node
		err = errors.Join(os.RemoveAll(f.unitFile("default.target.wants")), os.RemoveAll(f.unitFile("")))
	case byScrontab:
		err = f.changeTable(ctx, out, "")
	}
	if err != nil {
		fmt.Fprintf(out, "Warning: %s may still try to start the agent: %v\n", f.setting(restartFile), err)
	}
}
