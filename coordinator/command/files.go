package command

import "consort/shared/ids"

// StoredFile is a part of a command that names a file of the store.
type StoredFile interface {
	GetSha256() string
	GetSize() int64
}

// StoredFiles returns the files that the state refers to after the command.
func (c *Command) StoredFiles() (files []StoredFile) {
	files = addFiles(files, c.GetPublishDefinition().GetFiles())
	files = addFiles(files, c.GetCreateJob().GetInputs())
	files = addFiles(files, c.GetCreateJob().GetParameters())
	files = addFiles(files, c.GetUpdateJob().GetSetInputs())
	files = addFiles(files, c.GetUpdateJob().GetSetParameters())
	files = addFiles(files, c.GetStageManifest().GetFiles())
	for _, facts := range []*Facts{
		c.GetReportAttempt().GetFacts(), c.GetCommit().GetFacts(), c.GetFailAttempt().GetFacts(),
		c.GetCloseAttempt().GetFacts(),
	} {
		files = addFiles(files, facts.GetLogs())
	}
	return files
}

func addFiles[F StoredFile](files []StoredFile, parts []F) []StoredFile {
	for _, f := range parts {
		if ids.ValidSHA256(f.GetSha256()) {
			files = append(files, f)
		}
	}
	return files
}
