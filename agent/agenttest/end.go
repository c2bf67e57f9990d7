package agenttest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"consort/shared/siteapi"
)

func (c *Coordinator) commit(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.CommitRequest
	if !decode(w, r, &req) || !c.checkManifest(w, ref, req.Parts) {
		return
	}
	c.endAttempt(w, ref, req, req.Fragment, func(j *Job) error {
		j.Commits++
		if err := j.manifest(req.Parts, req.Hash); err != nil {
			return err
		}
		if j.Phase != "ABORTED" {
			j.Phase, j.Facts = "COMPLETED", req.Facts
		}
		return nil
	})
}

func (c *Coordinator) fail(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.FailRequest
	if !decode(w, r, &req) || !c.checkManifest(w, ref, req.Parts) {
		return
	}
	c.endAttempt(w, ref, req, req.Fragment, func(j *Job) error {
		if err := j.manifest(req.Parts, req.Hash); req.Parts > 0 && err != nil {
			return err
		}
		if j.Phase != "ABORTED" {
			j.Phase, j.Class, j.Message, j.Facts, j.Elsewhere = "ERROR", string(req.Class), req.Message, req.Facts, req.Elsewhere
		}
		return nil
	})
}

func (c *Coordinator) close(w http.ResponseWriter, r *http.Request, ref siteapi.AttemptRef) {
	var req siteapi.CloseRequest
	if !decode(w, r, &req) || !c.checkManifest(w, ref, req.Parts) {
		return
	}
	c.endAttempt(w, ref, req, req.Fragment, func(j *Job) error {
		if err := j.manifest(req.Parts, req.Hash); req.Parts > 0 && err != nil {
			return err
		}
		j.Facts, j.Phase = req.Facts, "ABORTED"
		return nil
	})
}

// endAttempt handles the last message about an attempt. If the same message comes again, it gets the same answer.
// Another message is refused.
func (c *Coordinator) endAttempt(
	w http.ResponseWriter, ref siteapi.AttemptRef, message any, fragment *siteapi.Fragment, how func(*Job) error,
) {
	data, err := json.Marshal(message)
	if err != nil {
		refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, err.Error())
		return
	}
	var phase string
	var aborted bool
	c.change(func() {
		j := c.jobs[ref]
		if j.EndReported {
			if !bytes.Equal(data, j.final) {
				err = errors.New("the attempt ended with another message")
			}
			phase = j.Phase
			return
		}
		var described *siteapi.FragmentPayload
		if failed, ok := message.(siteapi.FailRequest); !ok || !failed.Elsewhere || fragment != nil {
			if described, err = c.checkFragment(fragment, ref); err != nil {
				return
			}
		}
		before := j.Phase
		if err = how(j); err != nil {
			return
		}
		_, closing := message.(siteapi.CloseRequest)
		aborted = before == "ABORTED" && !closing
		phase = j.Phase
		if !aborted {
			j.EndReported, j.final, j.Fragment = true, data, described
		}
	})
	if err != nil {
		c.t.Errorf("the agent's last message about %s: %v", ref.Job, err)
		refuse(w, http.StatusBadRequest, siteapi.CodeInvalid, err.Error())
		return
	}
	answer(w, siteapi.Answer{Phase: phase, Cancel: aborted})
}

// checkFragment checks a fragment: it is signed, is about this attempt, and has a proof for each log. Its number was
// not used for another fragment, and it has the hash of the fragment before, if that was received. The caller holds
// mu.
func (c *Coordinator) checkFragment(f *siteapi.Fragment, ref siteapi.AttemptRef) (*siteapi.FragmentPayload, error) {
	if f == nil {
		return nil, errors.New("there is no fragment")
	}
	p, err := siteapi.OpenFragment(c.key, f)
	if err != nil {
		return nil, err
	}
	if p.Job != ref.Job || p.Epoch != ref.Epoch || p.Site != c.Site || p.ClusterID != Cluster {
		return nil, fmt.Errorf("the fragment is about %s %d", p.Job, p.Epoch)
	}
	for _, l := range p.Facts.Logs {
		if l.Proof != proof(ref, l.SHA256) {
			return nil, fmt.Errorf("the log %s is named without proof", l.Name)
		}
	}
	if known, ok := c.fragments[f.Number]; ok && !bytes.Equal(known, f.Payload) {
		return nil, fmt.Errorf("the fragment's number %d was used for another one", f.Number)
	}
	if before, ok := c.fragments[f.Number-1]; ok && hash(before) != p.Previous {
		return nil, fmt.Errorf("fragment %d does not name the one before", f.Number)
	}
	c.fragments[f.Number] = f.Payload
	return p, nil
}
