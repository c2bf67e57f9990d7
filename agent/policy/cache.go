package policy

import (
	"crypto/sha256"
	"fmt"
	"regexp"
)

// Cache is a folder in which codes keep what they download, such as the tables of astropy.
type Cache struct {
	Path     string `toml:"path,omitempty"`      // absolute, and the same on the compute nodes; empty: there is none
	ReadOnly bool   `toml:"read_only,omitempty"` // all jobs read Path; false: each owner has a folder in it
}

var notInFolderName = regexp.MustCompile(`[^A-Za-z0-9]+`)

// OwnerFolder returns the name of an owner's folder in the cache. The hash keeps apart owners whose names differ only
// in case or in characters that are left out.
func OwnerFolder(owner string) string {
	sum := sha256.Sum256([]byte(owner))
	return fmt.Sprintf("%.32s_%x", notInFolderName.ReplaceAllString(owner, "_"), sum[:12])
}

func (c Cache) problems() []problem {
	if c == (Cache{}) {
		return nil
	}
	return mountProblems("cache.path", c.Path)
}
