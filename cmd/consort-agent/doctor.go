package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/doctor"
	"consort/shared/atomicfile"
	"consort/shared/flagvalue"
)

// errProblems makes the exit status 1 after problems were printed.
var errProblems = errors.New("there are problems; see above")

func doctorCommand() *cobra.Command {
	cfg := doctor.Config{Version: version, Batch: func(c agent.Config) doctor.Batch { return agent.NewBatchCheck(c) }}
	var output, report string
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check network, batch system and disk",
		Long: `Check everything that the agent needs, and print one line for each check. For
each problem, the next line says how to correct it.

The command submits small trial jobs in the same way as real jobs: one for each
partition and account in the policy, and one each with two tasks, a GPU, a module
or a container if the site offers these. The trial jobs also show whether the
compute nodes see the work directory, and whether jobs can read the site's key.

The command changes no setting. You can use it at any time: before the enrolment
(with --server), while the agent runs, and after it has stopped.

Exit status: 0 if all is well, 1 if there is a problem.`,
		Example: `  consort-agent doctor --server https://consort.example.org    # before the enrolment
  consort-agent doctor
  consort-agent doctor --report report.txt                     # to ask for help`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkOutput(output); err != nil {
				return err
			}
			if err := checkReportFile(report); err != nil {
				return err
			}
			results := doctor.Run(cmd.Context(), cfg)
			err := printResults(cmd.OutOrStdout(), output, results)
			return errors.Join(writeReport(cmd, report, cfg, results), err)
		},
	}
	addConfigFlag(cmd, &cfg.ConfigFile)
	addOutputFlag(cmd, &output)
	cmd.Flags().StringVar(&cfg.Server, "server", "", "base `URL` of a coordinator, if the site is not enrolled yet")
	cmd.Flags().StringVar(&cfg.CAFile, "ca", "", "with --server: PEM `FILE` of the coordinators' certificate authority")
	cmd.Flags().Var(flagvalue.Duration(&cfg.TrialTimeout, 2*time.Minute), "wait",
		"maximum `TIME` to wait for each trial job, including its time in the queue")
	cmd.Flags().StringVar(&report, "report", "", "write a diagnostic report without secrets to `FILE`, to send "+
		"when you ask for help")
	return cmd
}

func printResults(out io.Writer, format string, results []doctor.Result) error {
	var failed error
	for _, r := range results {
		if !r.OK {
			failed = errProblems
		}
	}
	if format == formatJSON {
		return errors.Join(printJSON(out, results), failed)
	}

	doctor.Print(out, results)
	return failed
}

// checkReportFile refuses a file that a report must not replace, before the checks take their time.
func checkReportFile(path string) error {
	if path == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	old, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) && !bytes.HasPrefix(old, []byte(doctor.ReportStart)) {
		return fmt.Errorf("--report: %s exists, and is not an earlier report; choose another name", path)
	}
	return nil
}

func writeReport(cmd *cobra.Command, path string, cfg doctor.Config, results []doctor.Result) error {
	if path == "" {
		return nil
	}
	text := doctor.Report(cfg, results, func(site agent.Config) (batch.Capacity, error) {
		return agent.NewBatchCheck(site).Capacity(cmd.Context())
	})
	if err := atomicfile.Write(path, []byte(text), 0o600); err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	cmd.PrintErrf("Wrote %s. It names paths, hosts and partitions of this site; read it before you send it.\n", path)
	return nil
}
