package cluster

import (
	"cmp"
	"fmt"

	"consort/coordinator/command"
	"consort/shared/userapi"
)

// Kinds of the problems of nodes and files.
const (
	KindLeader      = "leader"
	KindVoters      = "voters"
	KindState       = "state"
	KindLevel       = "level"
	KindNode        = "node"
	KindDisk        = "disk"
	KindStore       = "store"
	KindFilesLost   = "files-lost"
	KindFilesAway   = "files-away"
	KindFilesUnsafe = "files-unsafe"
)

const help = "/help/operators/troubleshooting#"

func (s *Service) clusterProblems(nodes []node, leader string) (problems []userapi.Attention) {
	voters, reachable := countVoters(nodes)
	if leader == "" {
		problems = append(problems, userapi.Attention{
			Kind: KindLeader, Urgency: userapi.Now, Link: help + "no-leader",
			Title:  fmt.Sprintf("there is no leader: %d of %d voters answer, and %d are needed", reachable, voters, voters/2+1),
			Effect: "Users get no responses, and no job starts. Running jobs continue.",
			Action: "Start the other nodes, or repair their network.",
		})
	}
	if voters > 0 && voters%2 == 0 {
		problems = append(problems, userapi.Attention{
			Kind: KindVoters, Urgency: userapi.Soon, Link: help + "even-number-of-voters",
			Title: fmt.Sprintf("%d voters tolerate no more failures than %d would, so the number of nodes should "+
				"be odd; add or remove a node", voters, voters-1),
			Effect: "The cluster stops when half of its nodes fail.",
			Action: `Run "consort cluster invite" or "consort cluster remove".`,
		})
	}
	for _, id := range s.differing() {
		problems = append(problems, userapi.Attention{
			Kind: KindState, Urgency: userapi.Now, Node: id, Link: help + "another-state",
			Title: fmt.Sprintf(
				`node %s had a different state from the other nodes at the last comparison; run "consort cluster `+
					`verify"`, id),
			Effect: "The node may return wrong data.",
			Action: "Stop the node, and replace it.",
		})
	}
	level, awaited := commonLevel(nodes)
	if awaited != nil && s.cfg.State.Level() < command.LevelFloor {
		problems = append(problems, userapi.Attention{
			Kind: KindLevel, Urgency: userapi.Now, Link: "/help/operators/upgrade",
			Title:  fmt.Sprintf("%v: %v", ErrBelowFloor, awaited),
			Effect: "The upgraded nodes answer no users and no sites. Running jobs continue.",
			Action: `Install the new version on all nodes, or run "consort cluster remove" for a node that is gone.`,
		})
	}
	if awaited == nil && level > s.cfg.State.Level() {
		problems = append(problems, userapi.Attention{
			Kind: KindLevel, Urgency: userapi.Soon, Link: "/help/operators/upgrade",
			Title: fmt.Sprintf(
				`all nodes support feature level %d; it takes effect within a day, or when you run "consort `+
					`cluster upgrade"`, level),
			Effect: "Until then, the new features are refused. Afterwards you cannot go back to the old version.",
			Action: "Check that the new version works for you.",
		})
	}
	return problems
}

func nodeProblems(nodes []node) (problems []userapi.Attention) {
	for _, n := range nodes {
		problem := n.problem()
		if problem == "" {
			continue
		}
		line := userapi.Attention{
			Kind: KindNode, Urgency: userapi.Now, Node: n.ID, Link: help + "problems-of-a-cluster",
			Title:  fmt.Sprintf("node %s: %s", cmp.Or(n.Address, n.ID), problem),
			Effect: "The node cannot become the leader, so the cluster tolerates fewer failures.",
			Action: "Read the end of the node's log.",
		}
		switch {
		case n.Damaged:
			line.Action, line.Link = "Check the node's disk, and replace the node. The node's log names the "+
				"damaged file.", help+"a-damaged-data-directory"
		case !n.reachable:
			line.Action, line.Link = "Start the node, or read the end of its log.", help+"a-node-does-not-answer"
		case !n.Voter:
			line.Urgency, line.Link = userapi.Soon, help+"a-node-has-not-caught-up"
			line.Action = "Wait. If this lasts for an hour, read the node's log."
		case problem == n.DiskProblem:
			line.Kind, line.Link = KindDisk, help+"full-disk"
			line.Effect, line.Action = "The node accepts no new jobs or files.", "Free some space on the node's "+
				"disk, or delete jobs."
		}
		problems = append(problems, line)
	}
	return problems
}

func (s *Service) fileProblems(nodes []node, files *userapi.Files) (problems []userapi.Attention) {
	for _, n := range nodes {
		add := func(title string) {
			problems = append(problems, userapi.Attention{
				Kind: KindStore, Urgency: userapi.Now, Node: n.ID, Title: title, Link: help + "files-are-not-safe",
				Effect: "Uploads and downloads can fail there.", Action: "Check the file store, and the [files] " +
					"section of that node's configuration.",
			})
		}
		if n.reachable && n.StoreProblem != "" {
			add("node " + cmp.Or(n.Address, n.ID) + " " + n.StoreProblem)
		}
		if own := s.cfg.Files.String(); n.reachable && n.Store != own {
			add(fmt.Sprintf("node %s has the file store %q, but node %s has %q; use the same [files] settings on "+
				"all nodes",
				n.ID, n.Store, s.cfg.Self.Id, own))
		}
	}
	if files == nil {
		return problems
	}
	add := func(count int, line userapi.Attention) {
		if count > 0 {
			line.Title = fmt.Sprintf("%s: %d", line.Title, count)
			problems = append(problems, line)
		}
	}
	add(files.Lost, userapi.Attention{
		Kind: KindFilesLost, Urgency: userapi.Now, Link: help + "files-are-lost",
		Title:  "files that are lost, without an intact copy",
		Effect: "Users cannot download them, and jobs that need them are held.", Action: "Restore them from a backup.",
	})
	add(files.Away, userapi.Attention{
		Kind: KindFilesAway, Urgency: userapi.Now, Link: help + "files-are-not-safe",
		Title:  "files that cannot be read at the moment",
		Effect: "Downloads of them fail, and jobs that need them wait.", Action: "Bring back the nodes or the object store.",
	})
	add(files.Unsafe, userapi.Attention{
		Kind: KindFilesUnsafe, Urgency: userapi.Soon, Link: help + "files-are-not-safe",
		Title:  "files that are at risk, with only one reachable copy",
		Effect: "These files can be lost if one more node or disk fails.",
		Action: "Do not stop another node until the files have been copied.",
	})
	return problems
}
