package attempt

import (
	"errors"
	"io/fs"

	"consort/agent/attempt/jobdir"
)

// deleteSecrets deletes the values of secret parameters after the end of the code.
func (a *Attempt) deleteSecrets() {
	if err := a.Dir.DeleteSecrets(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.Logger.Error("cannot delete the secret parameters of an ended job",
			"file", a.Dir.MetaFile(jobdir.SecretsFile), "error", err)
	}
}
