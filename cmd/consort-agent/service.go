package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/status"
	"consort/agent/systemd"
	"consort/shared/shellword"
)

var serviceName = regexp.MustCompile(`^\w[\w.-]*$`)

func serviceCommand() *cobra.Command {
	var configFile, name string
	var printOnly, isSystem bool
	cmd := &cobra.Command{
		Use:   "service",
		Short: "Run the agent as a systemd service",
		Long: `Write a systemd unit for this site, and start the agent as a user service of this
account. systemd then restarts the agent after a crash or a reboot.

The unit contains this shell's PATH, proxy settings, and the variables that
locate the batch system, such as SLURM_CONF. Repeat the command after you change
one of them, or after "consort-agent move". Running jobs continue.

If the login node does not allow user services, use --system to print a unit
that root can install.`,
		Example: `  consort-agent service
  consort-agent service --system | sudo tee /etc/systemd/system/consort-agent.service`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !serviceName.MatchString(name) {
				return fmt.Errorf("--name %q: use letters, digits, dots and hyphens", name)
			}
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			unit, err := unitOf(cfg, isSystem)
			if err != nil {
				return err
			}

			if printOnly || isSystem {
				_, err := io.WriteString(cmd.OutOrStdout(), unit.Text())
				return err
			}
			return startService(cmd.Context(), cmd.OutOrStdout(), cfg, unit, strings.TrimSuffix(name, ".service"))
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().StringVar(&name, "name", "consort-agent", "`NAME` of the service, if this account runs several sites")
	cmd.Flags().BoolVar(&printOnly, "print", false, "only print the unit")
	cmd.Flags().BoolVar(&isSystem, "system", false, "only print the unit, for a system service that runs as this account")
	return cmd
}

func unitOf(cfg agent.Config, isSystem bool) (unit systemd.Unit, err error) {
	if cfg.IsPersonal() {
		return unit, errors.New("this is a personal site; to set up its service, run: consort site connect --restart systemd")
	}

	unit = systemd.Unit{Site: cfg.Site, Cluster: cfg.Cluster, ConfigFile: cfg.File, Environment: os.Environ()}
	unit.Program, err = os.Executable()
	if err != nil {
		return unit, fmt.Errorf("find this program: %w", err)
	}
	unit.Host, err = os.Hostname()
	if err != nil {
		return unit, fmt.Errorf("find the host name: %w", err)
	}
	if isSystem {
		unit.User, err = accountName()
	}
	return unit, err
}

// accountName refuses root, because "sudo consort-agent service --system" would make every job run as root.
func accountName() (string, error) {
	if os.Getuid() == 0 {
		return "", errors.New("run this command as the agent's account, not as root; only installing the unit needs root")
	}
	account, err := user.Current()
	if err != nil {
		return "", fmt.Errorf("find the name of this account: %w", err)
	}
	return account.Username, nil
}

func startService(ctx context.Context, out io.Writer, cfg agent.Config, unit systemd.Unit, name string) error {
	if !systemd.Linger(ctx) {
		return fmt.Errorf(`this account cannot keep a service running after you log out. You can:
  - ask root to run: loginctl enable-linger %d
  - ask root to install the unit that "consort-agent service --system" prints
  - or start the agent by hand, now and after each reboot:
      nohup %s >>agent.log 2>&1 &`, os.Getuid(), shellword.Join([]string{unit.Program, "run", "--config", cfg.File}))
	}

	service := name + ".service"
	current, err := status.Read(cfg.State)
	isRunning := err == nil && current.Running
	if isRunning && systemd.Control(ctx, "is-active", service) != nil {
		return fmt.Errorf("the agent is already running on %s as process %d; stop it first (its jobs continue)",
			current.Host, current.PID)
	}

	dir, err := systemd.UserDirectory()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, service)
	err = unit.Write(path)
	if errors.Is(err, systemd.ErrOtherUnit) {
		return fmt.Errorf("%w; remove the file, or choose another name with --name", err)
	}
	if err != nil {
		return err
	}

	if err := systemd.Start(ctx, service); err != nil {
		return fmt.Errorf("wrote %s, but cannot start the service: %w", path, err)
	}
	_, err = fmt.Fprintf(out, `Wrote %s and started the service.
  systemctl --user status %[2]s    show whether the agent is running
  journalctl --user -u %[2]s -f    follow its log
`, path, name)
	return err
}
