package attempts

import (
	"context"
	"errors"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/replica"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/config"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// Poll compares the attempts that a site has with those that it should have, and answers with the difference: leases
// that it does not have, attempts to cancel, recall or forget. If there is none, the site's free room becomes an
// offer to the scheduler, and the poll waits for news, at most as long as the request allows.
func (s *Service) Poll(ctx context.Context, site string, r siteapi.PollRequest) (*siteapi.PollResponse, error) {
	ctx, cancel := s.cfg.Hub.UntilClosed(ctx)
	defer cancel()
	r.LimitQueues()
	answer, err := s.poll(ctx, sitePoll{site, r, replica.Moment{Time: time.Now()}})
	if err != nil && s.cfg.Hub.Closed() { // this node stops
		answer, err = &siteapi.PollResponse{Time: s.cfg.Now(), OwnerWaits: r.OwnerWaits}, nil
	}
	if err != nil {
		return nil, err
	}
	answer.SFTP = s.cfg.SFTP()
	if r.Wait == 0 {
		answer.Stays, err = s.hasStays(site)
	}
	return answer, err
}

// sitePoll is a poll on its way to the leader. After a change of leader, it waits at the new one for the rest of its time.
type sitePoll struct {
	Site    string
	Request siteapi.PollRequest
	Arrived replica.Moment
}

func (s *Service) pollAsLeader(ctx context.Context, p sitePoll) (*siteapi.PollResponse, error) {
	site, r := p.Site, p.Request
	topics := []watch.Topic{watch.Site(site)}
	if slices.ContainsFunc(r.Attempts, func(a siteapi.AttemptInfo) bool { return a.Recallable }) {
		topics = append(topics, watch.Recalls)
	}
	owner, err := s.askedOwner(site, &r)
	if err != nil {
		return nil, err
	}
	followsOwner := owner != "" && len(r.Attempts) == 0
	if followsOwner {
		topics = append(topics, watch.Owner(owner))
	}
	sub := s.cfg.Hub.Subscribe(topics...)
	defer sub.Close()
	if err := s.cfg.Presence.StorePoll(site, r, p.Arrived.Time); err != nil {
		return nil, err
	}
	timer := time.NewTimer(min(time.Duration(r.Wait)*time.Second, siteapi.MaxPollWait) - time.Since(p.Arrived.Time))
	defer timer.Stop()

	var earlier *siteapi.PollResponse
	for offered, hurried := false, false; ; {
		grants := s.cfg.Presence.Grants(site)
		answer, err := s.compare(ctx, site, &r)
		if err != nil {
			return nil, err
		}
		if err := s.cfg.Presence.CheckAgent(site, r.Boot); err != nil { // a newer agent may have polled meanwhile
			return nil, err
		}
		s.cfg.Presence.MarkCompared(site)
		answer.Questions = s.cfg.Questions.For(site, p.Arrived.Time)
		answer.JobQuestions = s.cfg.JobQuestions.For(site, p.Arrived.Time)
		if answer.OwnerWaits, err = s.ownerWaits(owner); err != nil {
			return nil, err
		}
		// A revoked site gets the reason with its next call.
		if hasNews(answer, &r) || r.Wait <= 0 || sites.IsRevoked(s.cfg.State, site) {
			return answer, nil
		}
		if earlier != nil && !earlier.Downtime.Equal(answer.Downtime) {
			return answer, nil
		}
		earlier = answer
		if !hurried && s.cfg.Presence.AwaitsSign(site) {
			timer.Reset(sites.SignGap)
			hurried = true
		}
		if !hurried && followsOwner && *answer.OwnerWaits != *r.OwnerWaits {
			timer.Reset(ownerNewsDelay)
			hurried = true
		}

		if !offered && s.cfg.Presence.Offer(site, r.Free, grants) {
			defer s.cfg.Presence.Withdraw(site)
			offered = true
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timer.C:
			answer.Time = s.cfg.Now()
			return answer, nil
		case <-sub.C():
		}
	}
}

// hasNews reports whether the answer contains anything that the agent is not doing already.
func hasNews(answer *siteapi.PollResponse, r *siteapi.PollRequest) bool {
	orders := len(answer.Forget) + len(answer.Repeat) + len(answer.Recall) + len(answer.Move)
	if len(answer.Leases)+orders+len(answer.Questions)+len(answer.JobQuestions) > 0 || hasNewOrders(answer, r) {
		return true
	}
	listed := listedAttempts(r)
	for _, ref := range answer.Cancel {
		if !listed[ref].Cancelling {
			return true
		}
	}
	for _, ref := range answer.Watch {
		if a, ok := listed[ref]; ok && !a.Watching {
			return true
		}
	}
	return false
}

func listedAttempts(r *siteapi.PollRequest) map[siteapi.AttemptRef]siteapi.AttemptInfo {
	listed := make(map[siteapi.AttemptRef]siteapi.AttemptInfo, len(r.Attempts))
	for _, a := range r.Attempts {
		listed[siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}] = a
	}
	return listed
}

// compare returns the difference between the attempts that the site lists and the state.
func (s *Service) compare(ctx context.Context, site string, r *siteapi.PollRequest) (*siteapi.PollResponse, error) {
	if err := s.proveLeadership(ctx); err != nil {
		return nil, err
	}
	answer := &siteapi.PollResponse{Watch: s.cfg.Live.followed(site), Time: s.cfg.Now()}
	listed := listedAttempts(r)
	var err error
	if answer.Downtime, err = s.nextDowntime(site); err != nil {
		return nil, err
	}

	open := s.cfg.State.OpenAttempts(site)
	recalled, err := s.recalledJobs(open, listed)
	if err != nil {
		return nil, err
	}

	if answer.Arrays, err = s.arrayOrders(site, r, open, listed); err != nil {
		return nil, err
	}

	listBytes := 0
	for _, a := range open {
		ref := siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}
		info, isListed := listed[ref]
		delete(listed, ref)
		switch {
		case isListed && info.Done:
			answer.Repeat = append(answer.Repeat, ref)
		case a.Cancelling:
			answer.Cancel = append(answer.Cancel, ref)
		case recalled[a.Job] && info.Recallable:
			answer.Recall = append(answer.Recall, ref)
		case recalled[a.Job] && s.isUnconfirmed(ref):
			s.recallUnconfirmed(ctx, ref)
		case a.Waiting && info.Recallable && info.WaitSeconds > 0 && s.cfg.ShouldMove(ref):
			failpoint.Here("coordinator-before-move")
			answer.Move = append(answer.Move, ref)
		case !isListed && listBytes > maxListBytes: // the site polls again at once
		case !isListed:
			if lease := s.leaseFor(ctx, site, ref, r.WorkFolderID); lease != nil {
				answer.Leases = append(answer.Leases, *lease)
				listBytes += checkpointListBytes(lease)
			}
		case s.overran(&a, info):
			s.warn("cannot abort a job that exceeded its time limit", ref, s.abortOverrun(ctx, &a))
			answer.Cancel = append(answer.Cancel, ref)
		case a.Waiting && info.RunSeconds > 0: // its report is not in the backup from which this node was restored
			s.warn("cannot record that a job is running", ref, s.reportFor(ctx, site, ref, state.AttemptRunning))
		}
	}

	for ref := range listed { // these are not open in the state
		if !s.resume(ctx, site, r.WorkFolderID, ref) {
			answer.Forget = append(answer.Forget, ref)
		}
	}
	s.cfg.Live.forget(site, answer.Forget)
	return answer, nil
}

// warn logs an error about one attempt. The site's other attempts do not have to wait for it.
func (s *Service) warn(doing string, ref siteapi.AttemptRef, err error) {
	if err != nil {
		s.cfg.Logger.Warn(doing, "job", ref.Job, "epoch", ref.Epoch, "error", err)
	}
}

// overran reports whether a site should have stopped a code long ago. The site's batch system measures the time,
// without the time in which the job waited, was suspended, or uploaded its outputs.
func (s *Service) overran(a *state.OpenAttempt, info siteapi.AttemptInfo) bool {
	limit := time.Duration(a.RunLimitSeconds) * time.Second
	return limit > 0 && time.Duration(info.RunSeconds)*time.Second > limit+s.cfg.Overrun && s.isLimitBinding(a.Job)
}

// isLimitBinding is false for a job that Slurm can requeue or extend. After an error, the next poll asks again.
func (s *Service) isLimitBinding(id string) bool {
	var j *state.Job
	if err := s.viewLocal(func(v *state.View) (err error) { j, err = v.Job(id); return err }); err != nil {
		return false
	}
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	return err == nil && !d.IsLeftToSlurm()
}

func (s *Service) abortOverrun(ctx context.Context, a *state.OpenAttempt) error {
	return command.DoIfCurrent(ctx, s.cfg.Log, &command.AbortJob{
		Id: a.Job, Epoch: a.Epoch,
		Reason: siteapi.RunLimitPrefix + " of " + config.Duration(time.Duration(a.RunLimitSeconds)*time.Second).Text(),
	})
}

// leaseFor returns the lease of an attempt that the site does not list. An unconfirmed one is new to the site, or
// its answer was lost. A confirmed one was forgotten, and the site must look for it (Adopt). The lease is nil if the
// attempt had to be ended instead.
func (s *Service) leaseFor(ctx context.Context, site string, ref siteapi.AttemptRef, workFolder string) *siteapi.Lease {
	unconfirmed := s.isUnconfirmed(ref)
	lease, err := s.readLease(ref)
	if err == nil && unconfirmed {
		err = s.checkInputs(lease)
	}
	var missing *MissingFile
	switch {
	case errors.Is(err, state.ErrNotFound): // the job was deleted just now
		return nil
	case errors.Is(err, errStayElsewhere), errors.Is(err, errTooLittleMemory):
		s.warn("cannot take a job back from a site", ref, s.takeBack(ctx, ref, err.Error(), false))
		return nil
	case errors.As(err, &missing) && unconfirmed:
		s.warn("cannot take a job back from a site", ref, errors.Join(err, s.takeBack(ctx, ref, missing.Error(), true)))
		return nil
	case errors.As(err, &missing):
		s.warn("cannot close an attempt that its site no longer knows", ref, errors.Join(err, s.giveUpForgotten(ctx, ref, missing)))
		return nil
	case err != nil:
		s.markWithheld(ref)
		s.warn("cannot prepare a job for its site", ref, err)
		return nil
	case unconfirmed && lease.WorkFolderID != workFolder: // its files would be in the wrong folder
		s.warn("cannot take a job back from a site", ref, s.takeBack(ctx, ref, "it uses a different work directory now", false))
		return nil
	case unconfirmed && !s.mayHaveCredentials(site, lease):
		s.warn("cannot take a job back from a site", ref, s.takeBack(ctx, ref, "it is not allowed to use a credential that the job "+
			"needs", false))
		return nil
	}
	lease.Adopt = !unconfirmed
	return lease
}
