package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/allow"
	"consort/agent/doctor"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/flagvalue"
	"consort/shared/ids"
)

// errNotConfirmed means that the administrator did not answer "yes".
var errNotConfirmed = errors.New("nothing was changed")

// allowFlags are the flags of "consort-agent allow".
type allowFlags struct {
	configFile                        string
	saveIn                            string
	yes, noSandbox, all               bool
	rule                              policy.Rule
	maxDuration, maxMemory, maxOutput string
	wait                              time.Duration
}

func allowCommand() *cobra.Command {
	var flags allowFlags
	cmd := &cobra.Command{
		Use:   "allow [NAME[@VERSION]]",
		Short: "Review a code and allow it at this site",
		Long: `Download a job definition from the coordinators and show its files. After
you confirm, the command adds a rule to policy.toml. The rule allows exactly
these files, identified by a digest that is computed on this machine. A trial job
then checks that the code's software is available.

Files that are not text, and long files that look like tables of data, are listed
with their size and SHA-256. --all prints the tables too, and --files saves every
file, so that you can inspect it before you answer.

A new version needs a new rule, and the command shows what has changed.
NAME@draft allows the newest draft, and also the same files once they are
published. For a draft or a restricted code, its author or an operator must first
give this site access with "consort definition grant".

With --key, the rule trusts a person instead of particular files. It allows every
version of NAME that is signed with this key, or every such code if NAME is '*'.
With --scripts, it allows whatever that person starts with "consort run". Users
print their key with "consort key". Get the key from the user directly, not from
a coordinator.

The jobs run in the site's sandbox if a trial job proves that it works, unless the
code declares several nodes, a launcher or a container. A rule with --key gets no
jobs without the sandbox. --no-sandbox gives the jobs this whole account. If the
policy gives a data directory only to some codes, every rule demands the sandbox.

If this account cannot change the policy, the command prints the rule so that the
file's owner can add it. A running agent applies a change within seconds.`,
		Example: `  consort-agent allow periodogram
  consort-agent allow fold@1.2.1 --owners alice,bob --max-duration 2h --max-memory "4 GiB"
  consort-agent allow --scripts --owners ada --key ed25519:… --max-cores 64`,
		Args: func(cmd *cobra.Command, args []string) error {
			if flags.rule.Scripts {
				return cobra.ExactArgs(0)(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error { return runAllow(cmd, flags, strings.Join(args, "")) },
	}
	addConfigFlag(cmd, &flags.configFile)
	f := cmd.Flags()
	f.BoolVarP(&flags.yes, "yes", "y", false, "do not ask for a confirmation")
	f.BoolVar(&flags.all, "all", false, "also print the files that look like tables of data")
	f.StringVar(&flags.saveIn, "files", "", "save all files of the code in the new directory `DIR`")
	f.StringArrayVar(&flags.rule.Keys, "key", nil, "allow codes or scripts that are signed by the user with this "+
		"public `KEY`; repeatable")
	f.BoolVar(&flags.rule.Scripts, "scripts", false, "allow the scripts of the user whose key is given with "+
		"--key; leave out NAME")
	f.BoolVar(&flags.noSandbox, "no-sandbox", false, "run the jobs outside the sandbox, with access to the site's "+
		"key and to all other jobs")
	f.StringSliceVar(&flags.rule.Owners, "owners", nil, "comma-separated `USERS` whose jobs are allowed (default: all)")
	f.StringVar(&flags.maxDuration, "max-duration", "", "longest `TIME` limit that a job may ask for, such as 2h")
	f.Var(flagvalue.Whole(&flags.rule.MaxCores, 0), "max-cores", "maximum `NUMBER` of cores per job")
	f.StringVar(&flags.maxMemory, "max-memory", "", `maximum memory per job, such as "4 GiB"`)
	f.StringVar(&flags.maxOutput, "max-output", "", "maximum `SIZE` of all outputs of a job")
	f.StringVar(&flags.rule.Partition, "partition", "", "partition of the batch system in which the jobs run")
	f.StringVar(&flags.rule.Account, "account", "", "batch system account to which the jobs are charged")
	f.StringArrayVar(&flags.rule.Options, "option", nil, "extra `OPTION` for the submit command, such as "+
		"--constraint=avx2")
	f.StringVar(&flags.rule.QOS, "qos", "", "quality of service in the batch system")
	f.Var(flagvalue.Duration(&flags.wait, 30*time.Second), "wait", "maximum `TIME` to wait for the trial job; 0 "+
		"skips the trial")
	return cmd
}

func runAllow(cmd *cobra.Command, flags allowFlags, ref string) error {
	site, err := agent.LoadConfig(flags.configFile)
	if err != nil {
		return err
	}
	site.Version = version
	if err := flags.parseLimits(); err != nil {
		return err
	}
	if err := placeLikeScripts(cmd.Context(), site, &flags.rule); err != nil {
		return err
	}

	if err := site.CheckRule(&flags.rule); err != nil {
		return err
	}
	if flags.rule.Scripts || len(flags.rule.Keys) > 0 {
		return flags.allowKeys(cmd, site, ref)
	}

	spool, err := definition.NewSpool("")
	if err != nil {
		return err
	}
	defer spool.Close()
	bundle, err := allow.Fetch(cmd.Context(), site, ref, spool)
	if err != nil {
		return err
	}
	flags.rule.Definition, flags.rule.Digests = bundle.Definition.Name, []string{bundle.Digest}
	flags.rule.Drafts = ids.IsDraft(ref) || strings.HasSuffix(ref, "@"+ids.NewestDraft)
	note := flags.chooseSandbox(cmd, site, bundle.Definition)
	text, err := flags.ruleText(site)
	if err != nil {
		return err
	}

	out := cmd.OutOrStdout()
	if flags.saveIn != "" {
		if err := allow.Save(flags.saveIn, bundle); err != nil {
			return fmt.Errorf("--files: %w", err)
		}
	}
	if err := allow.Show(out, bundle, flags.all); err != nil {
		return err
	}
	showChanges(cmd, site, ref, bundle, flags.rule, flags.all)
	flags.warn(out, bundle.Definition)
	warnOfPackages(out, site, bundle.Definition.Lock)
	if err := flags.confirmAndAdd(cmd, site, text, note); err != nil {
		return err
	}
	return flags.trySoftware(cmd, site, bundle)
}

func (f *allowFlags) allowKeys(cmd *cobra.Command, site agent.Config, ref string) error {
	if len(f.rule.Keys) == 0 {
		return errors.New("--scripts needs --key; ask the user for their public key, which they can print with " +
			`"consort key"`)
	}
	if f.all || f.saveIn != "" {
		return errors.New("--all and --files cannot be used with --key, because such a rule is not about particular files")
	}
	f.rule.Definition, f.rule.Drafts = strings.CutSuffix(ref, "@"+ids.NewestDraft)
	note := f.chooseSandbox(cmd, site, nil)
	text, err := f.ruleText(site)
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), "Whoever has one of these keys can run any program at this site, under the "+
		"account that runs the jobs.")
	return f.confirmAndAdd(cmd, site, text, note)
}

func (f *allowFlags) ruleText(site agent.Config) (string, error) {
	text, err := allow.Text(f.rule)
	return text, cmp.Or(err, allow.Check(site.Policy, text))
}

func (f *allowFlags) confirmAndAdd(cmd *cobra.Command, site agent.Config, text, note string) error {
	fmt.Fprintf(cmd.OutOrStdout(), "\nThe rule for %s:\n\n%s\n", site.Policy, text)
	if note != "" {
		fmt.Fprintln(cmd.OutOrStdout(), note)
	}
	if !f.yes && !confirm(cmd) {
		return errNotConfirmed
	}
	return addRule(cmd.OutOrStdout(), site.Policy, text)
}

// showChanges compares a definition and its rule with the newest version that the policy allows, if there is one.
func showChanges(cmd *cobra.Command, site agent.Config, ref string, next *definition.Bundle, rule policy.Rule, all bool) {
	out := cmd.OutOrStdout()
	spool, err := definition.NewSpool("")
	var allowed *definition.Bundle
	var old *policy.Rule
	if err == nil {
		defer spool.Close()
		allowed, old, err = allow.FetchAllowed(cmd.Context(), site, ref, next.Digest, spool)
	}
	if err == nil && allowed != nil {
		err = allow.ShowChanges(out, allowed, next, all)
		rule.Digests, rule.Versions, rule.Drafts = old.Digests, old.Versions, old.Drafts
		before, _ := allow.Text(*old)
		if now, _ := allow.Text(rule); now != before {
			fmt.Fprintf(out, "\nWarning: the rule for the earlier version has other settings. To keep those "+
				"settings, repeat this command with the corresponding flags. The earlier settings are:\n\n%s", before)
		}
	}
	if err != nil {
		fmt.Fprintf(out, "\nWarning: the changes since the last allowed version cannot be shown: %v\n", err)
	}
}

// trySoftware only warns, because the administrator may install the software next.
func (f *allowFlags) trySoftware(cmd *cobra.Command, site agent.Config, code *definition.Bundle) error {
	p, err := policy.Load(site.Policy)
	if err != nil || f.wait == 0 || !doctor.HasReports(code.Definition) {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintln(out, "Checking that the code's software is available.")
	ctx, cancel := context.WithTimeout(cmd.Context(), f.wait)
	defer cancel()
	trial := agent.Trial{Policy: p, Code: code, Placement: agent.PlacementOf(&f.rule), Sandbox: site.SandboxOf(&f.rule)}
	for _, r := range doctor.TryReports(ctx, agent.NewBatchCheck(site), trial) {
		if r.OK {
			fmt.Fprintf(out, "%s: %s\n", r.Check, r.Detail)
		} else {
			fmt.Fprintf(out, "Warning: %s\nTo correct that, %s.\n", r.Problem, r.Fix)
		}
	}
	return nil
}

func addRule(out io.Writer, policy, text string) error {
	err := allow.Add(policy, text)
	if errors.Is(err, allow.ErrNotOwner) {
		fmt.Fprintf(out, "\nThe owner of the policy can add the rule with:\n\nsudo tee -a %s <<'END'\n\n%sEND\n\n",
			policy, text)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "Added to %s.\n", policy)
	return err
}

// parseLimits reads the flags whose values have units.
func (f *allowFlags) parseLimits() error {
	for _, limit := range []struct {
		flag, text string
		into       interface{ UnmarshalText([]byte) error }
	}{
		{"max-duration", f.maxDuration, &f.rule.MaxDuration}, {"max-memory", f.maxMemory, &f.rule.MaxMemory},
		{"max-output", f.maxOutput, &f.rule.MaxOutput},
	} {
		if limit.text == "" {
			continue
		}
		if err := limit.into.UnmarshalText([]byte(limit.text)); err != nil {
			return fmt.Errorf("--%s: %w", limit.flag, err)
		}
	}
	return nil
}

// warn reports a limit that refuses the jobs of most users.
func (f *allowFlags) warn(out io.Writer, d *definition.Definition) {
	if f.rule.MaxDuration > 0 && f.rule.MaxDuration < d.Duration.Default {
		fmt.Fprintf(out, "\nWarning: --max-duration %v refuses every job that does not set a time limit, because "+
			"the code's default is %v.\n",
			f.rule.MaxDuration, d.Duration.Default)
	}
}

func confirm(cmd *cobra.Command) bool {
	fmt.Fprint(cmd.OutOrStdout(), "Add this rule? Type yes: ")
	answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	return strings.EqualFold(strings.TrimSpace(answer), "yes")
}
