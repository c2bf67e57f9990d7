package cli

import (
	"errors"
	"strings"

	"consort/shared/setting"
)

var errNoAfter = errors.New("the server is too old for --after, so nothing was started; ask its operator for an upgrade")

// lacksAfter reports whether a server has refused a request because it does not know --after.
func lacksAfter(err error) bool {
	text := strings.ToUpper(err.Error())
	return strings.Contains(text, `UNKNOWN SETTING "`+setting.AfterField) ||
		strings.Contains(text, setting.AfterField) && strings.Contains(text, "UNKNOWN RESOURCE")
}
