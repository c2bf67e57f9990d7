package command

import (
	"cmp"
	"fmt"
	"slices"

	"consort/shared/ids"
)

// Feature levels. The state holds the level of the cluster. What a level adds is used only from then on, so that nodes
// with the program before it can still apply the log.
const (
	// LevelFirst is the level of the first version with several nodes.
	LevelFirst = 1
	// LevelComparisons adds the command Comparison, so that all nodes know when states differ.
	LevelComparisons = 2
	// LevelJobVersions adds the coordinator's version to CreateJob, so that an upgrade does not change provenance.
	LevelJobVersions = 3
	// LevelFolders adds folders as results and inputs, notes of attempts, and definitions of definition.LevelFolders.
	LevelFolders = 4
	// LevelRights adds limits for files of definitions, stops by operators, grants for sites, several OpenID providers,
	// and values that only newer agents pass on unchanged.
	LevelRights = 5
	// LevelSweeps adds sweeps, jobs that wait for other jobs, and the values that codes return.
	LevelSweeps = 6
	// LevelPortals adds applications with their tokens and users, and tokens for the pages of portals.
	LevelPortals = 7
	// LevelImports adds jobs, users and tokens that are imported from another system, and definitions that run its codes.
	LevelImports = 8
	// LevelOperations adds what operators of a federation plan and measure; docs/reference/feature-levels.md has the list.
	LevelOperations = 9
	// LevelData adds uploads that can be resumed, credentials for archives, and results that stay at their site.
	LevelData = 10
	// LevelLongJobs adds checkpoints, and more memory for a job that was killed for it.
	LevelLongJobs = 11
	// LevelThirdRelease adds all that came after the second release; docs/reference/feature-levels.md has the list.
	LevelThirdRelease = 12

	newestLevel = LevelThirdRelease
)

// NeededLevel returns the level from which a command may be in the log.
func (c *Command) NeededLevel() uint32 {
	switch {
	case slices.ContainsFunc(c.GetStageManifest().GetFiles(), (*File).hasMode), c.GetSetAccess().GetAhead(),
		c.facts().GetUsage().GetNodeMemoryBytes() != 0:
		return LevelThirdRelease
	case c.namesPortals(), c.GetAddLink().GetTransfers(), c.GetSetAccess().GetByOperator(),
		c.GetGrantSites().GetByOperator(), c.GetFailAttempt().GetTryElsewhere():
		return LevelThirdRelease
	case c.usesCheckpoints(), c.usesMoreMemory():
		return LevelLongJobs
	case c.usesStays():
		return LevelData
	case c.GetBeginUpload() != nil, c.GetFinishUpload() != nil, c.GetRemoveUpload() != nil:
		return LevelData
	case c.usesCredentials():
		return LevelData
	case c.usesBackups(), c.GetRemove() != nil, c.GetSetAlerts() != nil, c.usesSums(), c.usesSitePlans():
		return LevelOperations
	case c.usesImports(), c.GetCreateJob().GetIgnoredFields() != "":
		return LevelImports
	case c.usesPortals():
		return LevelPortals
	case c.usesSweeps(), c.usesValues(), c.usesChains():
		return LevelSweeps
	case c.GetPublishDefinition().GetExactNumbers(), c.usesSeveralProviders(), c.usesDefinitionRights():
		return LevelRights
	case c.usesFolders(), len(c.facts().GetNotes()) > 0:
		return LevelFolders
	case c.GetCreateJob().GetCoordinatorVersion() != "":
		return LevelJobVersions
	case c.GetRecordComparison() != nil:
		return LevelComparisons
	}
	return LevelFirst
}

// RefusalAt returns the result of a command that needs more than a level, and nil for others.
func (c *Command) RefusalAt(level uint32) *Result {
	needed := c.NeededLevel()
	if needed <= level {
		return nil
	}
	return &Result{Code: Result_REFUSED,
		Message: fmt.Sprintf("this needs feature level %d; see consort cluster upgrade", needed)}
}

// LoginByPortal is the method of a login that gives a token to the page of a portal.
const LoginByPortal = "portal"

// usesPortals reports whether a command is about an application, or about the token of a portal's page.
func (c *Command) usesPortals() bool {
	session := c.GetStartSession()
	return c.GetAddApplicationUser() != nil || len(c.GetAddToken().GetCodes()) > 0 ||
		session.GetMethod() == LoginByPortal || session.GetOrigin() != "" || len(session.GetCodes()) > 0 ||
		c.GetRecordLogin().GetMethod() == LoginByPortal
}

// usesCheckpoints reports whether a command is about a job that can run in parts.
func (c *Command) usesCheckpoints() bool {
	resources := cmp.Or(c.GetCreateJob().GetResources(), c.GetUpdateJob().GetResources())
	return c.GetFailAttempt().GetStop() != nil || resources.GetShortestPartSeconds() > 0
}

// hasMode reports whether a file of a checkpoint has its mode and time.
func (f *File) hasMode() bool { return f.GetMode() != 0 || f.GetModifiedNs() != 0 }

// usesMoreMemory reports whether a command is about more memory for a job that was killed for it.
func (c *Command) usesMoreMemory() bool {
	chooses := func(job *CreateJob) bool { return job != nil && job.MoreMemory != nil }
	return c.GetFailAttempt().GetRaisedMemory() != nil || c.GetUpdateJob() != nil && c.GetUpdateJob().MoreMemory != nil ||
		chooses(c.GetCreateJob()) || slices.ContainsFunc(c.GetStartRows().GetJobs(), chooses)
}

// usesSums reports whether a command is about the sums of use, budgets or energy.
func (c *Command) usesSums() bool {
	return c.GetCountStoredUse() != nil || c.GetSetBudget() != nil || c.GetGrantLeases().GetEnergy() != nil
}

// usesSweeps reports whether a command is about a sweep, or creates a job in a way that came with sweeps.
func (c *Command) usesSweeps() bool {
	switch c.Body.(type) {
	case *Command_HoldSweepFiles, *Command_SaveSweep, *Command_ChangeSweep, *Command_PassSweep, *Command_ResetRows,
		*Command_StartRows:
		return true
	}
	if slices.ContainsFunc(c.GetMarkNotified().GetNotices(), func(n *Notice) bool { return ids.ValidSweep(n.GetJob()) }) {
		return true
	}
	create := c.GetCreateJob()
	return create.GetRow() != nil || create.GetReplaces()+create.GetFailure()+create.GetFailedBy() != ""
}

// usesChains reports whether a command is about a job that waits, or has waited, for other jobs.
func (c *Command) usesChains() bool {
	isNew := func(in *Input) bool { return in.GetSource() >= Input_AWAITED || in.GetGathering() != nil }
	create := c.GetCreateJob()
	return c.GetResolveJob() != nil || c.GetGatherRows() != nil || create.GetReuseLater() ||
		create.GetAbortReplaced() ||
		slices.ContainsFunc(create.GetInputs(), isNew) || slices.ContainsFunc(c.GetUpdateJob().GetSetInputs(), isNew)
}

// usesSeveralProviders reports whether a command connects a user with OpenID Connect in a way of LevelRights.
func (c *Command) usesSeveralProviders() bool {
	connect := c.GetConnectOpenid()
	return connect.GetAdd() || len(connect.GetInvitationSha256()) > 0 || connect.GetOnlyIssuer() != ""
}

// usesDefinitionRights reports whether a command is about stops by operators, drafts, aliases or grants for sites.
func (c *Command) usesDefinitionRights() bool {
	return c.GetMigrate() != nil || c.GetDeleteDraft() != nil || c.GetFreeAlias() != nil || c.GetGrantSites() != nil ||
		c.GetPublishDefinition().GetByOperator() || c.GetSetDefinitionStatus().GetByOperator() ||
		c.GetSetClosed().GetByOperator()
}

// usesFolders reports whether a command has something that only definitions of definition.LevelFolders lead to.
func (c *Command) usesFolders() bool {
	isNew := func(in *Input) bool { return in.GetNamed() || in.GetFolder() != nil }
	manifest := cmp.Or(c.GetCommit().GetManifest(), c.GetFailAttempt().GetIncomplete(),
		c.GetCloseAttempt().GetIncomplete())
	return c.GetPublishDefinition().GetNeedsFolders() || c.GetHoldFolder() != nil ||
		slices.ContainsFunc(c.GetCreateJob().GetInputs(), isNew) ||
		slices.ContainsFunc(c.GetUpdateJob().GetSetInputs(), isNew) ||
		slices.ContainsFunc(c.GetStageManifest().GetFiles(), (*File).IsFolder) ||
		slices.ContainsFunc(manifest.GetOutputs(), (*Output).GetFolder)
}

// facts returns what a command reports about an attempt, or nil.
func (c *Command) facts() *Facts {
	return cmp.Or(c.GetReportAttempt().GetFacts(), c.GetCommit().GetFacts(), c.GetFailAttempt().GetFacts(),
		c.GetCloseAttempt().GetFacts())
}

// Check fails if this program does not know the level.
func (l *FeatureLevel) Check() error {
	if l.GetLevel() <= KnownLevel {
		return nil
	}
	return fmt.Errorf("the cluster has feature level %d, and this program knows only level %d; "+
		"install consort %.100s or a later version", l.Level, KnownLevel, l.Version)
}
