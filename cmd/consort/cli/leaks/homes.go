package leaks

import (
	"strings"

	"consort/shared/lazyregexp"
)

var (
	unixHomes    = lazyregexp.New(`^(/(?:home[s\d]?|Users))\\*/([\pL\d_](?:[\pL\w.-]*[\pL\w])?)`)
	windowsHomes = lazyregexp.New(`^\\(?i:users)\\+([\pL\d_](?:[\pL\w.-]*[\pL\w])?)`)
	drives       = lazyregexp.New(`([A-Za-z]:)\\*$`)
	webAddresses = lazyregexp.New(`(?:https?:|www\.)[^\s"'<>=,]*$`)
	// These are placeholders, or the same on many machines.
	nobodysNames = lazyregexp.New(`(?i)^(?:user|user_?name|you|your\w*|me|shared|public|runner|jovyan|conda|linuxbrew)$`)
)

func matchHome(h hit) (what, value string) {
	if match := unixHomes.FindStringSubmatch(h.rest); match != nil {
		isOnWeb := !h.beginsWord() && webAddresses.MatchString(h.before)
		if !isOnWeb && !nobodysNames.MatchString(match[2]) {
			return homeDirectory, match[1] + "/" + match[2]
		}
	}

	if match := windowsHomes.FindStringSubmatch(h.rest); match != nil {
		drive := drives.FindStringSubmatch(h.before)
		if drive != nil && !nobodysNames.MatchString(match[1]) {
			return homeDirectory, drive[1] + `\Users\` + match[1]
		}
	}
	return "", ""
}

func ownHome(home string) (rules []rule) {
	home = strings.TrimRight(home, `/\`)
	if len(home) < len("/u/a") {
		return nil
	}

	for _, text := range spellings(home) {
		rules = append(rules, rule{text, func(h hit) (string, string) {
			after, isExact := strings.CutPrefix(h.rest, text)
			isOtherName := after != "" && isInName(after[0])
			if !isExact || isOtherName || !h.beginsWord() {
				return "", ""
			}
			return homeDirectory, home
		}})
	}
	return rules
}
