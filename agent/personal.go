package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// IsPersonal reports whether the site is one user's own account.
func (c *Config) IsPersonal() bool { return ids.IsPersonal(c.Site) }

// placeScript adds to the placement of a rule what a script has chosen. Only its owner's own site obeys that.
func (p *policyFile) placeScript(own *definition.ScriptSite, where *batch.Placement) error {
	if own.Name != p.site {
		return fmt.Errorf("the script can run only at the site %s", own.Name)
	}
	if p.system != systemSlurm && (own.AsWritten || len(own.Options) > 0) {
		return fmt.Errorf("--constraint and #SBATCH lines need Slurm, but the batch system is %s", p.system)
	}
	where.Partition, where.Account = cmp.Or(own.Partition, where.Partition), cmp.Or(own.Account, where.Account)
	where.QOS, where.AsWritten = cmp.Or(own.QOS, where.QOS), own.AsWritten
	where.Request = own.Options
	return p.checkPlacement(*where)
}

// placementOfKey returns the placement of the first rule that allows the scripts of a key, and whether there is one.
func (p *policyFile) placementOfKey(key string) (_ batch.Placement, isTrusted bool) {
	rules := p.summary()
	for i, r := range rules.accepts {
		if r.Definition == siteapi.Scripts && slices.Contains(r.Keys, key) {
			return rules.placements[i], true
		}
	}
	return batch.Placement{}, false
}

// questionLife is how long a coordinator could repeat a question. It also covers the clock of the owner's machine.
const questionLife = time.Hour

// answerQuestion answers in the background, unless it is doing that already.
func (a *Agent) answerQuestion(ctx context.Context, q siteapi.FileQuestion) {
	if _, isBegun := a.answering.LoadOrStore(q.ID, true); isBegun {
		return
	}
	go func() { // the agent's end does not wait for a file server that hangs
		defer a.answering.Delete(q.ID)
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := a.client.Answer(ctx, a.answerTo(ctx, q)); err != nil && ctx.Err() == nil {
			a.logger.Warn("cannot answer a user's request for information about files at this site", "error", err)
		}
	}()
}

func (a *Agent) answerTo(ctx context.Context, q siteapi.FileQuestion) siteapi.FileAnswer {
	isSigned := userkey.OfQuestion(a.cfg.Cluster, a.cfg.Site, q.Content()).IsSigned(q.Key, q.Signature)
	_, isTrusted := a.policy.placementOfKey(q.Key)
	switch {
	case !a.cfg.IsPersonal() || !isSigned || !isTrusted:
		return siteapi.FileAnswer{ID: q.ID, Problem: siteapi.UnsignedQuestion}
	case time.Since(q.Time).Abs() > questionLife:
		return siteapi.FileAnswer{ID: q.ID, Problem: "its clock differs from this machine's clock by more than an hour"}
	case q.Trial != nil:
		return a.trySlurm(ctx, q)
	case q.Directory+q.Script != "":
		return a.answerForPlace(q)
	}
	return inplace.Answer(ctx, a.cfg.Site, q)
}

func (a *Agent) restartProblem(ctx context.Context, maxAge time.Duration) string {
	if a.cfg.RestartProblem == nil {
		return ""
	}
	return a.cfg.RestartProblem(ctx, maxAge)
}
