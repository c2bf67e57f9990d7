package ids

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"consort/shared/lazyregexp"
)

// scriptMark cannot be in the name of a published definition.
const scriptMark = "--"

const ownerDigits = 20

// MaxScriptName is the greatest length of the name in a script's file.
const MaxScriptName = MaxName - len(scriptMark) - ownerDigits

// ScriptName returns the name under which a script of an owner is stored. No other owner and no code can have it.
func ScriptName(owner, name string) string { return name + scriptMark + hashOfOwner(owner) }

func hashOfOwner(owner string) string {
	sum := sha256.Sum256([]byte("consort script owner\n" + owner))
	return hex.EncodeToString(sum[:])[:ownerDigits]
}

// IsScript reports whether a stored name is that of a script.
func IsScript(stored string) bool { return strings.Contains(stored, scriptMark) }

// ShortName returns the name that a definition has in its file.
func ShortName(stored string) string {
	name, _, _ := strings.Cut(stored, scriptMark)
	return name
}

// IsScriptOf reports whether a stored name is that of a script of an owner.
func IsScriptOf(stored, owner string) bool { return stored == ScriptName(owner, ShortName(stored)) }

// ValidStoredName reports whether s is a valid name of a published definition or of a script.
func ValidStoredName(s string) bool { return ValidName(strings.Replace(s, scriptMark, "-", 1)) }

var ownerSuffix = lazyregexp.New(`\b` + scriptMark + `[0-9a-f]{20}\b`)

// WithoutOwners replaces the stored names of scripts in a text by their ShortName.
func WithoutOwners(text string) string { return ownerSuffix.ReplaceAllString(text, "") }
