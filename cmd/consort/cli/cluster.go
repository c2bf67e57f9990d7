package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
)

func (a *App) clusterCommand() *cobra.Command {
	cmd := commandGroup("cluster", "Add, check and remove coordinators",
		`A cluster has one, three or five coordinators, called nodes. It works while a majority of them (the quorum) is running.
Most commands need an operator's token, and can use any node as the server. For the procedures, start with
docs/operators/cluster.md.`,
		a.clusterStatusCommand(), a.clusterAttentionCommand(), a.clusterInviteCommand(), a.clusterRemoveCommand(),
		a.clusterTransferCommand(), a.clusterUpgradeCommand(), a.clusterVerifyCommand(), a.clusterBackupCommand(),
		a.clusterCheckBackupCommand())
	for _, sub := range cmd.Commands() { // operators need them during an upgrade
		sub.PreRun = func(*cobra.Command, []string) { a.acceptsOlderServer = true }
	}
	return cmd
}

func (a *App) clusterStatusCommand() *cobra.Command {
	call := func(c *userapi.Client, ctx context.Context, _ string) (*userapi.Cluster, error) {
		return c.Cluster(ctx)
	}
	return command("status", "List the nodes and their problems",
		`List the nodes as the server sees them, and below them what needs attention. This also works without a leader.

APPLIED is the last change that a node has stored. CLOCK is how far its clock is ahead of the server's.`,
		"  consort cluster status\n  consort cluster status -o json", argumentCount(0, 0), operate(a, call, a.printCluster))
}

func (a *App) printCluster(status *userapi.Cluster) error {
	var rows [][]string
	for _, n := range status.Nodes {
		row := []string{n.ID, n.Address, roleText(n), "none", "", n.Version, "", ""}
		if n.Reachable {
			row[3], row[4], row[6], row[7] = "now", fmt.Sprint(n.Applied), bytesText(int64(n.Free)), fmt.Sprintf("%+.2f s", n.Clock)
		} else if n.Contact != nil {
			row[3] = fmt.Sprint(time.Duration(*n.Contact)*time.Second, " ago")
		}
		rows = append(rows, row)
	}
	heading := []string{"NODE", "ADDRESS", "ROLE", "CONTACT", "APPLIED", "VERSION", "FREE", "CLOCK"}
	if err := a.printTable(heading, rows); err != nil {
		return err
	}
	text := fmt.Sprintf("\nCluster %s at feature level %d, as node %s sees it.\n", status.ID, status.Level, status.SeenBy)
	text += filesText(status.Files)
	text += attentionText(status.Attention)
	text += notesText(status.Notes)
	if err := a.printText(text); err != nil || status.Files == nil {
		return err
	}
	return a.printUnsafeFiles(status.Files.Examples)
}

func filesText(f *userapi.Files) string {
	if f == nil {
		return "Files: still being counted; try again later.\n"
	}
	verdict := "all safe"
	if n := f.Unsafe + f.Away + f.Lost; n > 0 {
		verdict = fmt.Sprint(n, " not safe")
	}
	if f.Moving > 0 {
		verdict += fmt.Sprintf(", %d not yet moved to the object store", f.Moving)
	}
	if f.Copying > 0 {
		verdict += fmt.Sprintf(", %d with fewer copies than wanted", f.Copying)
	}
	return fmt.Sprintf("Files (%s) at %s UTC: %d with %s, %s.\n",
		f.Store, timeText(f.Counted), f.Total, bytesText(f.Bytes), verdict)
}

func (a *App) printUnsafeFiles(files []userapi.UnsafeFile) error {
	if len(files) == 0 {
		return nil
	}
	var rows [][]string
	for _, f := range files {
		rows = append(rows, []string{f.SHA256, bytesText(f.Size), f.Condition, f.Job})
	}
	if _, err := fmt.Fprintln(a.Out); err != nil {
		return err
	}
	return a.printTable([]string{"FILE", "SIZE", "CONDITION", "JOB"}, rows)
}

func roleText(n userapi.Node) string {
	switch {
	case n.Leader:
		return "leader"
	case n.Voter:
		return "voter"
	}
	return "joining"
}

func (a *App) clusterInviteCommand() *cobra.Command {
	var life time.Duration
	call := func(c *userapi.Client, ctx context.Context, _ string) (*userapi.NodeInvitation, error) {
		if life < time.Second {
			return nil, errors.New("--valid-for must be at least one second")
		}
		return c.InviteNode(ctx, userapi.InviteNode{LifeSeconds: int64(life.Seconds())})
	}
	cmd := command("invite", "Invite a new node",
		`Print the command to run on the new host; with -q, print only the token. The token admits one node. Keep it secret,
because whoever uses it receives the cluster's keys and all its data.`,
		"  consort cluster invite\n  token=$(consort cluster invite -q)", argumentCount(0, 0),
		operate(a, call, func(i *userapi.NodeInvitation) error {
			a.notify("Run this command on the new host before %s UTC. The host's data directory must be empty:", timeText(i.Expires))
			line := i.Token
			if !a.quiet {
				line = "consort coordinator --config /etc/consort/coordinator.toml --join " + i.Token
			}
			return a.printLine(safeLine(line))
		}))
	cmd.Flags().Var(flagvalue.Duration(&life, time.Hour), "valid-for", "`time` until the token expires, such as 30m")
	return cmd
}

func (a *App) clusterRemoveCommand() *cobra.Command {
	var force bool
	call := func(c *userapi.Client, ctx context.Context, node string) (string, error) {
		return node, c.RemoveNode(ctx, node, force)
	}
	cmd := command("remove NODE", "Remove a node permanently",
		`Remove a node, named by its id or address. The node stops, and cannot start again with its data directory. The command
refuses if the remaining nodes would have no quorum.

Files that would have too few copies without the node are first copied to the other nodes. The command refuses if that
is impossible.`,
		"  consort cluster remove c.example.org:7000", argumentCount(1, 1), operate(a, call, func(node string) error {
			a.notify("Node %s is removed. Delete its data directory, which contains the cluster's keys.", node)
			return nil
		}))
	cmd.Flags().BoolVar(&force, "force", false, "remove the node even if files are then lost or have too few copies")
	return cmd
}

func (a *App) clusterTransferCommand() *cobra.Command {
	return command("transfer [NODE]", "Make another node the leader",
		`Make the node with this id or address the leader. Without NODE, any other node becomes the leader. Requests wait during
the transfer, and none fails. A leader that receives SIGTERM transfers the leadership by itself.`,
		"  consort cluster transfer\n  consort cluster transfer b.example.org:7000", argumentCount(0, 1),
		operate(a, (*userapi.Client).Transfer, func(t *userapi.Transfer) error {
			a.notify("Node %s leads.", t.Node)
			return nil
		}))
}

func (a *App) clusterUpgradeCommand() *cobra.Command {
	call := func(c *userapi.Client, ctx context.Context, _ string) (*userapi.Upgrade, error) {
		return c.Upgrade(ctx)
	}
	return command("upgrade", "Enable the features of a new version",
		`Turn on the features of a new version, by raising the cluster's feature level. Do this after you have upgraded all nodes.
Without this command, the level rises by itself a day later.
You can roll back to the old version only until the level has risen.`,
		"  consort cluster upgrade", argumentCount(0, 0), operate(a, call, func(u *userapi.Upgrade) error {
			if u.Level == u.Before {
				a.notify("The cluster already has feature level %d, the highest that its nodes support.", u.Level)
			} else {
				a.notify("The feature level rose from %d to %d.", u.Before, u.Level)
			}
			return nil
		}))
}

func (a *App) clusterVerifyCommand() *cobra.Command {
	var result *userapi.Comparison
	compare := operate(a, func(c *userapi.Client, ctx context.Context, _ string) (_ *userapi.Comparison, err error) {
		result, err = c.CompareStates(ctx)
		return result, err
	}, a.printComparison)
	return command("verify", "Check that all nodes have the same state",
		`Compare hashes of all nodes' states at the same position in the Raft log. The cluster keeps working meanwhile. The
command fails if a node differs or does not respond.`,
		"  consort cluster verify", argumentCount(0, 0), func(cmd *cobra.Command, args []string) error {
			switch err := compare(cmd, args); {
			case err != nil:
				return err
			case slices.ContainsFunc(result.Nodes, func(n userapi.NodeHash) bool { return n.Differs }):
				return errors.New(`the states differ; see "Another state" in docs/operators/troubleshooting.md`)
			case !result.Equal:
				return errors.New("not all nodes have responded; those that responded have the same state")
			}
			a.notify("All nodes have the same state after change %d of the Raft log.", result.Index)
			return nil
		})
}

func (a *App) printComparison(c *userapi.Comparison) error {
	var rows [][]string
	for _, n := range c.Nodes {
		verdict := cmp.Or(n.Problem, "same")
		if n.Differs {
			verdict = "DIFFERS"
		}
		rows = append(rows, []string{n.ID, fmt.Sprintf("%.16s", n.Hash), verdict})
	}
	return a.printTable([]string{"NODE", "HASH", "RESULT"}, rows)
}
