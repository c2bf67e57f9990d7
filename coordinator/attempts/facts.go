package attempts

import (
	"time"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// Limits of what a site can report of an attempt, in bytes and entries. All of it together stays below 128 KiB: each
// change of an attempt writes its whole record, and a command may write 256 KiB. What honest agents report is shorter.
const (
	maxStamp     = 32
	maxText      = siteapi.MaxFactText
	maxReason    = 1 << 10
	maxSoftware  = 100
	maxTransfers = 110 // one for each input, and some for the outputs
	maxName      = 64  // of inputs and of software, as in definitions
	maxSecrets   = 100
	maxProtocol  = 16
	maxRemoved   = 16 << 10 // a bit for each of 131,072 files and directories
)

// facts converts the facts of an agent for the log. It shortens texts and lists that are too long.
func facts(f siteapi.Facts) *command.Facts {
	c := &command.Facts{
		BatchSystem:  usertext.Clip(f.BatchSystem, maxText),
		BatchId:      usertext.Clip(f.BatchID, maxText),
		Node:         usertext.Clip(f.Node, maxText),
		AgentVersion: usertext.Clip(f.AgentVersion, maxText),
		AcceptedUs:   micros(f.Accepted),
		StagedUs:     micros(f.Staged),
		SubmittedUs:  micros(f.Submitted),
		StartedUs:    micros(f.Started),
		EndedUs:      micros(f.Ended),
		Signal:       usertext.Clip(f.Signal, maxText),
		Reason:       usertext.Clip(f.Reason, maxReason),
		Image:        usertext.Clip(f.Image, maxText),
		Files:        attemptFiles(f.Files),
		Secrets:      secretSearch(f.Secrets, f.Logs),
	}
	for _, s := range first(f.Software, maxSoftware) {
		c.Software = append(
			c.Software,
			&command.Software{Name: usertext.Clip(s.Name, maxName), Version: usertext.Clip(s.Version, maxName)},
		)
	}
	for _, r := range first(f.Configs, siteapi.MaxConfigs) {
		c.Configs = append(
			c.Configs,
			&command.Config{Name: usertext.Clip(r.Name, maxText), Sha256: validSHA256(r.SHA256), Size: r.Size},
		)
	}
	for _, note := range first(f.Notes, siteapi.MaxNotes) {
		c.Notes = append(c.Notes, usertext.Clip(note, siteapi.MaxNote))
	}
	for _, code := range first(f.NoteCodes, len(c.Notes)) {
		c.NoteCodes = append(c.NoteCodes, siteapi.KnownNoteCode(code))
	}
	for _, s := range first(f.SiteFiles, definition.MaxSitePaths) {
		c.SiteFiles = append(c.SiteFiles, &command.SiteFile{
			Path: usertext.Clip(s.Path, definition.MaxSitePath), Files: s.Files, Size: s.Size,
			ModifiedUs: micros(s.Modified), Stamp: usertext.Clip(s.Stamp, maxStamp), After: usertext.Clip(s.After, maxStamp),
		})
	}
	if f.ExitCode != nil {
		code := int32(*f.ExitCode)
		c.ExitCode = &code
	}
	if f.Usage != nil {
		c.Usage = &command.Usage{
			CpuSeconds:  f.Usage.CPUSeconds,
			WallSeconds: f.Usage.WallSeconds,
			MaxRssBytes: f.Usage.MaxRSSBytes,

			NodeMemoryBytes: f.Usage.NodeMemoryBytes,
		}
	}
	for _, l := range f.Logs { // which checkLogs has checked
		c.Logs = append(c.Logs, &command.LogFile{Name: l.Name, Sha256: l.SHA256, Size: l.Size, FullSize: l.FullSize})
	}
	for _, t := range first(f.Transfers, maxTransfers) {
		c.Transfers = append(c.Transfers, &command.Transfer{
			Out: t.Out, Name: usertext.Clip(t.Name, maxName), Protocol: usertext.Clip(t.Protocol, maxProtocol),
			Bytes: t.Bytes, Files: t.Files, StartUs: micros(t.Start), EndUs: micros(t.End), Sha256: validSHA256(t.SHA256),
		})
	}
	return c
}

func attemptFiles(f *siteapi.AttemptFiles) *command.AttemptFiles {
	if f == nil {
		return nil
	}
	c := &command.AttemptFiles{KeptIn: usertext.Clip(f.KeptIn, maxReason), AllSent: f.AllSent}
	if len(f.Removed) <= maxRemoved { // otherwise the client shows the note
		c.Removed = f.Removed
	}
	if len(f.Reads) <= siteapi.MaxReads { // otherwise all files may have been read
		c.Reads = f.Reads
	}
	c.Unobserved = usertext.Clip(f.Unobserved, maxText)
	c.OnlyNode = f.OnlyNode
	if f.Home != nil { // which checkHome has checked
		c.Home = &command.HomeArchive{Sha256: f.Home.SHA256, Size: f.Home.Size, Files: f.Home.Files}
		for _, p := range first(f.Home.Paths, siteapi.MaxHomePaths) {
			c.Home.Paths = append(c.Home.Paths, usertext.Clip(p, maxText))
		}
	}
	return c
}

func secretSearch(s *siteapi.SecretSearch, logs []siteapi.Log) *command.SecretSearch {
	if s == nil {
		return nil
	}
	c := &command.SecretSearch{Marked: int64(s.Marked)}
	for _, name := range first(s.Searched, maxSecrets) {
		c.Searched = append(c.Searched, usertext.Clip(name, maxName))
	}
	for _, l := range logs {
		if name := s.Logs[l.Name]; name != "" {
			c.Logs = append(c.Logs, &command.File{Sha256: l.SHA256, Secret: usertext.Clip(name, maxName)})
		}
	}
	return c
}

// first returns the first n elements of a list, or all if there are fewer.
func first[T any](list []T, n int) []T { return list[:min(len(list), n)] }

// validSHA256 returns sha, or "" if it is malformed.
func validSHA256(sha string) string {
	if ids.ValidSHA256(sha) {
		return sha
	}
	return ""
}

func fragment(f *siteapi.Fragment) *command.Fragment {
	if f == nil {
		return nil
	}
	return &command.Fragment{Number: f.Number, Payload: f.Payload, Signature: f.Signature}
}

// micros returns t in microseconds. Times before 1970 or after 9999 become 0, because the state and the documents
// cannot store them.
func micros(t time.Time) int64 {
	if t.Unix() <= 0 || t.UTC().Year() > 9999 {
		return 0
	}
	return t.UnixMicro()
}
