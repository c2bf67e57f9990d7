package attention

import (
	"context"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/state"
	"consort/shared/userapi"
)

const (
	// oldBackup leaves room for one failure of a nightly backup.
	oldBackup = 50 * time.Hour
	// A certificate needs attention soon, or now, if it ends within these times.
	certificateSoon = 14 * day
	certificateNow  = 3 * day
)

const backupCheck = "backups"

// checkBackup returns a line if the last backup is old or incomplete. A federation without any backup has as much time
// from its first site.
func (s *Service) checkBackup(context.Context) ([]userapi.Attention, error) {
	var last *state.LastBackup
	var sites []*state.Site
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if last, err = v.LastBackup(); err == nil && last.TimeUs == 0 {
			sites, err = v.Sites()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return backupLines(last, sites, s.cfg.Now()), nil
}

// noBackupYet is shown from the first start. The line of backupLines, which causes an alert, replaces it later.
const noBackupYet = `No backup yet. Run "consort cluster backup PATH" now, and then every night.`

// hasBackup reports whether a completed backup is recorded.
func (s *Service) hasBackup() bool {
	var last *state.LastBackup
	_ = s.cfg.State.View(func(v *state.View) (err error) { // checkBackup reports the same error
		last, err = v.LastBackup()
		return err
	})
	return last.GetTimeUs() > 0
}

func backupLines(last *state.LastBackup, sites []*state.Site, now time.Time) []userapi.Attention {
	line := userapi.Attention{
		Kind: kindBackup, Urgency: userapi.Soon, Link: "/help/operators/backup",
		Action: `Run "consort cluster backup PATH" every night. If you already do, check why it fails.`,
	}
	isOld := func(us int64) bool { return now.Sub(time.UnixMicro(us)) >= oldBackup }
	switch made := time.UnixMicro(last.TimeUs); {
	case last.TimeUs == 0 && slices.ContainsFunc(sites, func(site *state.Site) bool { return isOld(site.AddedUs) }):
		line.Title = "no completed backup is recorded"
		line.Effect = "If the disks of the coordinators are lost, all jobs and results are lost."
	case last.TimeUs > 0 && isOld(last.TimeUs):
		line.Title = fmt.Sprintf("the last backup is %s old", roughly(now.Sub(made)))
		line.Effect = fmt.Sprintf("A restore would lose everything that happened after %s.", dateText(made))
	case last.MissingFiles > 0:
		line.Title = fmt.Sprintf("files that are missing from the last backup: %d", last.MissingFiles)
		line.Effect = "A restore would not bring them back."
		line.Action = "Keep the earlier backups. Make a new one when all files can be read."
	default:
		return nil
	}
	return []userapi.Attention{line}
}

// Names of the certificates of a node.
const (
	CertificateHTTPS     = "https"
	CertificateNode      = "node"
	CertificateAuthority = "authority"
)

// Certificate is a certificate that a node uses.
type Certificate struct {
	Name string
	End  time.Time
}

// CertificateLines returns the lines for those certificates of a node that end soon.
func CertificateLines(node string, all []Certificate, now time.Time) (lines []userapi.Attention) {
	for _, c := range all {
		left := c.End.Sub(now)
		if left > certificateSoon {
			continue
		}
		line := userapi.Attention{
			Kind: kindCertificate, Urgency: userapi.Soon, Node: node, Link: help + "a-certificate-expires",
			Title:  fmt.Sprintf("the %s certificate of node %s expires in %s", c.Name, node, roughly(left)),
			Effect: fmt.Sprintf("From %s, the nodes cannot connect to each other.", dateText(c.End)),
			Action: "Check the node's log to see why the certificate is not being renewed.",
		}
		if c.Name == CertificateHTTPS {
			line.Effect = fmt.Sprintf("From %s, users and sites cannot connect.", dateText(c.End))
			line.Action = "Renew the files tls_cert and tls_key. The node needs no restart."
		}
		if left <= certificateNow {
			line.Urgency = userapi.Now
		}
		if left <= 0 {
			line.Title = fmt.Sprintf("the %s certificate of node %s has expired", c.Name, node)
		}
		lines = append(lines, line)
	}
	return lines
}
