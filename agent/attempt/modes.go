package attempt

import (
	"context"
	"io/fs"
	"path/filepath"
	"strconv"

	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/definition"
	"consort/shared/script"
)

// noteUmask remembers the umask of the owner's login, for outputs that stay at the site. The next save writes it to the
// journal.
func (a *Attempt) noteUmask(ctx context.Context, own *definition.ScriptSite, isInJob bool) {
	e, err := login.Read(ctx, !own.ExportNone)
	if err != nil {
		a.Notes.Add("the permissions of the outputs follow the agent's umask instead of the umask of your login, "+
			"because %v", err)
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Umask = e.Umask
	a.data.JobHasUmask = isInJob
}

// outputModes returns nil if the umask is unknown. The modes of the given files are the agent's, and not the job's.
func (a *Attempt) outputModes(given script.Folder) *inplace.Modes {
	umask, err := strconv.ParseUint(a.data.Umask, 8, 9)
	if err != nil {
		return nil
	}

	isGiven := map[string]bool{a.work(): true}
	for _, f := range given {
		for path := filepath.Join(a.work(), f.Path); !isGiven[path]; path = filepath.Dir(path) {
			isGiven[path] = true
		}
	}
	return &inplace.Modes{
		Umask:   fs.FileMode(umask),
		IsOfJob: func(original string) bool { return a.data.JobHasUmask && !isGiven[original] },
	}
}
