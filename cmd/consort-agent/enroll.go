package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/shared/flagvalue"
)

func enrolCommand() *cobra.Command {
	cfg := agent.EnrolConfig{Version: version, Batch: agent.Batch{Pack: true}}
	var tokenFile string
	cmd := &cobra.Command{
		Use:     "enroll",
		Aliases: []string{"enrol"},
		Short:   "Register this site with the coordinators",
		Long: `Create a key for this site and register it with the coordinators. This needs the
one-time token that an operator creates with "consort site add NAME".

The command writes three files:

  agent.toml   configuration, with the SFTP host keys of the coordinators
  agent.key    the private key of the site (OpenSSH format, mode 0600)
  policy.toml  what may run here; it allows nothing until you change it
               (an existing file is kept)

Compare the printed fingerprint with the one that the coordinators show.

Jobs run under this account. If the compute nodes seem to mount the directory
with these files, the command proposes a safer one; see "consort-agent move".`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := readToken(&cfg.Token, tokenFile); err != nil {
				return err
			}
			isAuto := cfg.Batch.System == "auto"
			if isAuto {
				cfg.Batch.System = agent.FindBatchSystem()
			}
			done, err := agent.Enrol(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			if isAuto && done.System == "local" {
				done.System += ": no batch system is in PATH, so jobs will run on this machine"
			}
			printEnrolled(cmd, done)
			return proposeLayout(cmd, done.ConfigFile)
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Server, "server", "", "base `URL` of a coordinator (required)")
	f.StringVar(&cfg.Token, "token", "", "one-time `TOKEN`; prefer --token-file, because other users of this "+
		"machine can see command lines")
	f.StringVar(&tokenFile, "token-file", "", "`FILE` with the token, or - for standard input")
	f.StringVar(&cfg.Dir, "dir", ".", "`DIRECTORY` for agent.toml, agent.key and policy.toml")
	f.StringVar(&cfg.Site, "site", "", "refuse the token unless it is for the site with this `NAME`")
	f.StringVar(&cfg.CAFile, "ca", "", "PEM `FILE` of the private certificate authority that signed the "+
		"coordinators' certificates")
	f.StringVar(&cfg.Batch.System, "batch", "auto", "batch `SYSTEM`, such as slurm or local; auto detects it from "+
		"the commands in PATH")
	f.StringVar(&cfg.Work, "work", "", "`DIRECTORY` for the files of jobs, which the compute nodes must mount "+
		"(default: work)")
	f.Var(flagvalue.Whole(&cfg.Batch.Slots, 0), "slots", "maximum number of jobs at this site at once; 0 means "+
		"one per core")
	_ = cmd.MarkFlagRequired("server")
	return cmd
}

// readToken reads the token from a file, if one is named.
func readToken(token *string, file string) error {
	if file == "" && *token == "" {
		return errors.New("give the one-time token with --token or --token-file")
	}
	if file == "" {
		return nil
	}
	text, err := agent.ReadToken(file, os.Stdin)
	if err != nil {
		return err
	}
	*token = text
	return nil
}

func printEnrolled(cmd *cobra.Command, done *agent.Enrolled) {
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "site         %s\ncluster      %s\nfingerprint  %s\nbatch        %s\n",
		done.Site, done.Cluster, done.Fingerprint, done.System)
	if done.Work != "" {
		fmt.Fprintf(out, "work         %s\n", done.Work)
	}
	for _, k := range done.HostKeys {
		fmt.Fprintf(out, "pinned       %s\n", k)
	}
	fmt.Fprintf(out, `
Next steps (from another directory, add --config %s):
  consort-agent doctor        check network, batch system and disk
  consort-agent allow NAME    allow a code; the policy allows nothing yet
  consort-agent run           start the agent in this terminal; Ctrl-C stops it
  consort-agent service       start the agent as a systemd service
`, done.ConfigFile)
}

// proposeLayout prints how to keep the key and the policy from jobs, if these can probably reach them.
func proposeLayout(cmd *cobra.Command, configFile string) error {
	site, err := agent.LoadConfig(configFile)
	if err != nil || site.Batch.System == "local" {
		return err
	}

	out := cmd.OutOrStdout()
	home, _ := os.UserHomeDir() // without one, there is nothing to propose
	if agent.NetworkFileSystem(site.Work) == "" && agent.NetworkFileSystem(home) != "" {
		fmt.Fprintf(out, "\nThe work directory is on a local disk. If the compute nodes do not mount that disk, "+
			"set work in agent.toml\nto a directory that they mount, such as %s.\n", filepath.Join(home, "consort-jobs"))
	} else if e := site.ClusterExposure().String(); e != "" {
		fmt.Fprintf(out, "\nWhile the agent's files are in this directory, jobs outside the sandbox can probably %s.\n"+
			"\"consort-agent doctor\" shows whether the site has the sandbox. If a code must run without it:\n→ %s\n",
			e, site.ProtectionAdvice())
	}
	return nil
}
