package state

import (
	"bytes"
	"fmt"
	"time"

	"consort/coordinator/command"
)

// maxTimeUs is the latest time that a command may have: the end of the year 9999. It keeps sums of times from
// overflowing.
const maxTimeUs = 253_402_300_799_999_999

// MinClockJump is the time between two commands that counts as a jump of the cluster's time. A running cluster applies a
// command at least every hour. If none came for a day, the cluster was off, or a clock is wrong.
const MinClockJump = 24 * time.Hour

// ApplyBatch applies committed entries in order. It returns a *command.Result for each, or nil for an entry that was
// applied before. A refused command is a result too, not an error.
//
// After an error this node must stop: it cannot read an entry (command.ErrUnknown), or the disk fails. An entry is
// stored whole or not at all, and no later entry can be applied.
func (s *Store) ApplyBatch(entries []Entry) (results []any, err error) {
	if err := s.ApplyAndShow(entries, func(shown []any) { results = shown }); err != nil {
		return nil, err
	}
	return results, nil
}

// ApplyAndShow is ApplyBatch. It passes the results to shown when queries see them, and returns when they are on disk.
// shown must not block.
func (s *Store) ApplyAndShow(entries []Entry, shown func(results []any)) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}
	results, err := s.applyBatch(entries)
	if err == nil {
		shown(results)
		err = s.current.syncWrites()
	}
	if err != nil {
		s.halted = fmt.Errorf("apply: %w", err)
		return s.halted
	}
	return nil
}

func (s *Store) applyBatch(entries []Entry) ([]any, error) {
	// Decode all entries first, so that a batch with an unknown command writes nothing.
	commands := make([]*command.Command, len(entries))
	applied := s.meta.AppliedIndex
	for i, e := range entries {
		if e.Index <= applied {
			continue
		}
		c, err := command.Decode(e.Data)
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", e.Index, err)
		}
		commands[i], applied = c, e.Index
	}

	results := make([]any, len(entries))
	b := s.newBatch()
	defer func() { b.discard() }()
	for i, c := range commands {
		if c == nil {
			continue
		}
		r, err := b.apply(c, entries[i])
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", entries[i].Index, err)
		}
		results[i] = r
		if c.GetMarkState() != nil {
			if err := b.showMarked(); err != nil {
				return nil, err
			}
		}
	}
	return results, b.commit()
}

// apply runs one command. Only if the result is OK, its writes are added to the batch.
func (b *batch) apply(c *command.Command, e Entry) (*command.Result, error) {
	now := c.TimeUs
	if now <= b.meta.LastTimeUs || now > maxTimeUs {
		now = b.meta.LastTimeUs + 1
	}

	t := &tx{batch: b, now: now, index: e.Index, principal: c.Principal, client: c.Client,
		writes: map[string][]byte{}}
	r := t.runOnce(c)
	if t.err != nil {
		return nil, t.err
	}
	t.auditJobs(c)
	if len(t.writeOrder) > maxKeys || t.size > maxBytes {
		r = refuse(command.Result_TOO_LARGE, "the change is too large to store: it would write %d keys with %d "+
			"bytes; the limits are %d and %d",
			len(t.writeOrder), t.size, maxKeys, maxBytes)
	}

	if r.Code == command.Result_OK {
		if err := t.moveToBatch(); err != nil {
			return nil, err
		}
		if c.GetPurge() != nil {
			b.meta.PurgedIndex = e.Index
		}
		if t.level != nil {
			b.meta.Level = t.level
		}
		if t.clusterMeta != nil {
			b.meta.ClusterId, b.meta.Authority = t.clusterMeta.ClusterId, t.clusterMeta.Authority
			b.meta.PersonalSites = t.clusterMeta.PersonalSites
			b.meta.Level12Us = t.clusterMeta.Level12Us
		}
	}

	// The entry counts as applied also when the command was refused.
	if last := b.meta.LastTimeUs; last > 0 && now-last > MinClockJump.Microseconds() {
		b.meta.ClockJumpUs = now
	}
	b.meta.AppliedIndex, b.meta.AppliedTerm, b.meta.LastTimeUs, b.dirty = e.Index, e.Term, t.now, true
	return r, nil
}

// runOnce runs a command, or returns the stored result if its idempotency key was used before. The result of a refused
// command is not stored: it changed nothing, so a repeated request is checked again.
func (t *tx) runOnce(c *command.Command) *command.Result {
	if c.RequestKey == "" {
		return t.run(c)
	}
	if len(c.RequestKey) > maxText || len(c.Principal) > maxText {
		return refuse(command.Result_INVALID, "the idempotency key or the name of the user who sent the request "+
			"has more than %d bytes", maxText)
	}
	k, earlier := keyRequest(c.Principal, c.RequestKey), new(Request)
	if t.get(k, earlier) {
		if !bytes.Equal(earlier.Hash, c.RequestHash) {
			return refuse(command.Result_KEY_CONFLICT, "this idempotency key was used for another request")
		}
		return earlier.Result
	}
	r := t.run(c)
	if r.Code == command.Result_OK {
		t.put(k, &Request{Hash: c.RequestHash, Result: r, TimeUs: t.now})
		t.putIndex(keyRequestTime(t.now, c.Principal, c.RequestKey))
	}
	return r
}

func (t *tx) run(c *command.Command) *command.Result {
	if refusal := c.RefusalAt(levelOf(t.batch.meta)); refusal != nil {
		return refusal
	}
	switch body := c.Body.(type) {
	case *command.Command_LeaderStarted:
		return new(command.Result) // needs no data: the entry's index, term and time are stored for every command
	case *command.Command_CreateCluster:
		return t.createCluster(body.CreateCluster)
	case *command.Command_InviteNode:
		return t.inviteNode(body.InviteNode)
	case *command.Command_AdmitNode:
		return t.admitNode(body.AdmitNode)
	case *command.Command_SaveNode:
		return t.saveNode(body.SaveNode)
	case *command.Command_RemoveNode:
		return t.removeNode(body.RemoveNode)
	case *command.Command_RaiseLevel:
		return t.raiseLevel(body.RaiseLevel)
	case *command.Command_RecordComparison:
		return t.recordComparison(body.RecordComparison)
	case *command.Command_RecordBackup:
		return t.recordBackup(body.RecordBackup)
	case *command.Command_MarkState:
		return &command.Result{Index: t.index}
	case *command.Command_PublishDefinition:
		return t.publishDefinition(body.PublishDefinition)
	case *command.Command_SetDefinitionStatus:
		return t.setDefinitionStatus(body.SetDefinitionStatus)
	case *command.Command_DeleteDraft:
		return t.deleteDraft(body.DeleteDraft)
	case *command.Command_FreeAlias:
		return t.freeAlias(body.FreeAlias)
	case *command.Command_GrantSites:
		return t.grantSites(body.GrantSites)
	case *command.Command_Migrate:
		return t.migrate(body.Migrate)
	case *command.Command_CountStoredUse:
		return t.countStoredUse()
	case *command.Command_SetBudget:
		return t.setBudget(body.SetBudget)
	case *command.Command_CreateJob:
		return t.createJob(body.CreateJob, nil)
	case *command.Command_UpdateJob:
		return t.updateJob(body.UpdateJob)
	case *command.Command_RunJob:
		return t.runJob(body.RunJob)
	case *command.Command_AbortJob:
		return t.abortJob(body.AbortJob)
	case *command.Command_DeleteJobs:
		return t.deleteJobs(body.DeleteJobs)
	case *command.Command_ArchiveJobs:
		return t.forJobs(body.ArchiveJobs.Ids, func(j *Job) { t.archiveJob(j, body.ArchiveJobs) })
	case *command.Command_MarkSeen:
		return t.markSeen(body.MarkSeen)
	case *command.Command_Purge:
		return t.purge(body.Purge)
	case *command.Command_GrantLeases:
		return t.grantLeases(body.GrantLeases)
	case *command.Command_ReturnLease:
		return t.returnLease(body.ReturnLease)
	case *command.Command_ReportAttempt:
		return t.reportAttempt(body.ReportAttempt)
	case *command.Command_StageManifest:
		return t.stageManifest(body.StageManifest)
	case *command.Command_Commit:
		return t.commit(body.Commit)
	case *command.Command_FailAttempt:
		return t.failAttempt(body.FailAttempt)
	case *command.Command_CloseAttempt:
		return t.closeAttempt(body.CloseAttempt)
	case *command.Command_AddSite:
		return t.addSite(body.AddSite)
	case *command.Command_EnrolSite:
		return t.enrolSite(body.EnrolSite)
	case *command.Command_RevokeSite:
		return t.revokeSite(body.RevokeSite)
	case *command.Command_PlanDowntime:
		return t.planDowntime(body.PlanDowntime)
	case *command.Command_CancelDowntime:
		return t.cancelDowntime(body.CancelDowntime)
	case *command.Command_Announce:
		return t.announce(body.Announce)
	case *command.Command_StartTests:
		return t.startTests(body.StartTests)
	case *command.Command_EndTests:
		return t.endTests(body.EndTests)
	case *command.Command_RequestTests:
		return t.requestTests(body.RequestTests)
	case *command.Command_SetClosed:
		return t.setClosed(body.SetClosed)
	case *command.Command_Remove:
		return t.remove(body.Remove)
	case *command.Command_PutFirst:
		return t.putFirst(body.PutFirst)
	case *command.Command_ChangeStay:
		return t.changeStay(body.ChangeStay)
	case *command.Command_LimitPersonalSites:
		return t.limitPersonalSites(body.LimitPersonalSites)
	case *command.Command_StoreSources:
		return t.storeSources(body.StoreSources)
	case *command.Command_SignScript:
		return t.signScript(body.SignScript)
	case *command.Command_ExpireScript:
		return t.expireScript(body.ExpireScript)
	case *command.Command_HoldPackages:
		return t.holdPackages(body.HoldPackages)
	case *command.Command_ReleasePackages:
		return t.releasePackages(body.ReleasePackages)
	case *command.Command_DeletePackages:
		return t.deletePackages(body.DeletePackages)
	case *command.Command_HoldFolder:
		return t.holdFolder(body.HoldFolder)
	case *command.Command_BeginUpload:
		return t.beginUpload(body.BeginUpload)
	case *command.Command_FinishUpload:
		return t.finishUpload(body.FinishUpload)
	case *command.Command_RemoveUpload:
		return t.removeUpload(body.RemoveUpload)
	case *command.Command_ForgetContent:
		return t.forgetContent(body.ForgetContent)
	case *command.Command_ExpireRequests:
		return t.expireRequests(body.ExpireRequests)
	case *command.Command_SaveUser:
		return t.saveUser(body.SaveUser)
	case *command.Command_ConnectOpenid:
		return t.connectOpenID(body.ConnectOpenid)
	case *command.Command_SetProviderGroups:
		return t.setProviderGroups(body.SetProviderGroups)
	case *command.Command_LimitProviderGroups:
		return t.limitProviderGroups(body.LimitProviderGroups)
	case *command.Command_SaveGroup:
		return t.saveGroup(body.SaveGroup)
	case *command.Command_AddToken:
		return t.addToken(body.AddToken)
	case *command.Command_AddApplicationUser:
		return t.addApplicationUser(body.AddApplicationUser)
	case *command.Command_RevokeToken:
		return t.revokeToken(body.RevokeToken)
	case *command.Command_SetAccess:
		return t.setAccess(body.SetAccess)
	case *command.Command_InviteUser:
		return t.inviteUser(body.InviteUser)
	case *command.Command_SetPassword:
		return t.setPassword(body.SetPassword)
	case *command.Command_StartSession:
		return t.startSession(body.StartSession)
	case *command.Command_ExpireSessions:
		return t.expireSessions(body.ExpireSessions)
	case *command.Command_MarkNotified:
		return t.markNotified(body.MarkNotified)
	case *command.Command_SetWebhook:
		return t.setWebhook(body.SetWebhook)
	case *command.Command_SaveCredential:
		return t.saveCredential(body.SaveCredential)
	case *command.Command_DeleteCredential:
		return t.deleteCredential(body.DeleteCredential)
	case *command.Command_SetAlerts:
		return t.setAlerts(body.SetAlerts)
	case *command.Command_Retract:
		return t.retract(body.Retract)
	case *command.Command_ShareJob:
		return t.shareJob(body.ShareJob)
	case *command.Command_AddLink:
		return t.addLink(body.AddLink)
	case *command.Command_RevokeLink:
		return t.revokeLink(body.RevokeLink)
	case *command.Command_MarkHistory:
		return t.markHistory(body.MarkHistory)
	case *command.Command_PublishResult:
		return t.publishResult(body.PublishResult)
	case *command.Command_WithdrawResult:
		return t.withdrawResult(body.WithdrawResult)
	case *command.Command_RecordLogin:
		return t.recordLogin(body.RecordLogin)
	case *command.Command_DeleteGroup:
		return t.deleteGroup(body.DeleteGroup)
	case *command.Command_ExpireAudit:
		return t.expireAudit(body.ExpireAudit)
	case *command.Command_ResolveJob:
		return t.resolveJob(body.ResolveJob)
	case *command.Command_GatherRows:
		return t.gatherRows(body.GatherRows)
	case *command.Command_HoldSweepFiles:
		return t.holdSweepFiles(body.HoldSweepFiles)
	case *command.Command_SaveSweep:
		return t.savePlan(body.SaveSweep)
	case *command.Command_ChangeSweep:
		return t.changeSweep(body.ChangeSweep)
	case *command.Command_PassSweep:
		return t.passSweep(body.PassSweep)
	case *command.Command_ResetRows:
		return t.resetRows(body.ResetRows)
	case *command.Command_StartRows:
		return t.startRows(body.StartRows)
	case *command.Command_ImportJobs:
		return t.importJobs(body.ImportJobs)
	case *command.Command_StageImport:
		return t.stageImport(body.StageImport)
	case *command.Command_ImportUser:
		return t.importUser(body.ImportUser)
	}
	t.err = fmt.Errorf("%w: body %T", command.ErrUnknown, c.Body)
	return nil
}

// createCluster sets the id and the authority of the cluster. They never change.
func (t *tx) createCluster(c *command.CreateCluster) *command.Result {
	if c.GetClusterId() == "" || c.GetAuthority() == "" {
		return refuse(command.Result_INVALID, "a cluster needs an id and an authority")
	}
	stored := t.batch.meta
	switch {
	case stored.ClusterId == "":
		t.clusterMeta, t.level = &Meta{ClusterId: c.ClusterId, Authority: c.Authority}, c.Level
		t.noteFirstLevel(c.Level.GetLevel())
		if c.Level.GetLevel() >= command.LevelThirdRelease {
			t.clusterMeta.PersonalSites = usualPersonalSites
		}
	case stored.ClusterId != c.ClusterId || stored.Authority != c.Authority:
		return refuse(command.Result_EXISTS, "this is cluster %s with authority %s; neither can change",
			stored.ClusterId, stored.Authority)
	}
	return new(command.Result)
}

// expireRequests removes the oldest results stored for idempotency keys.
func (t *tx) expireRequests(c *command.ExpireRequests) *command.Result {
	limit := clampLimit(c.GetLimit(), maxKeys/2-1) // two keys each, and two for its own result
	times := t.storedKeys(newKey(tagRequestTime), limit)
	r := &command.Result{Done: len(times) < limit}
	for _, k := range times {
		if int64(keyU64(k[1:])) >= c.GetBeforeUs() {
			r.Done = true
			break
		}
		t.delete(k)
		t.delete(append(newKey(tagRequest), k[9:]...)) // after tag and time
	}
	return r
}

// clampLimit returns the limit that a command asks for; at most, and by default, the greatest one.
func clampLimit(n int32, greatest int) int {
	if n <= 0 || int(n) > greatest {
		return greatest
	}
	return int(n)
}

// addSeconds adds seconds to a time in microseconds, up to maxTimeUs.
func addSeconds(us, seconds int64) int64 {
	if seconds > (maxTimeUs-us)/1e6 {
		return maxTimeUs
	}
	return us + seconds*1e6
}
