package usertext

import (
	"strconv"
	"strings"
)

// IsFormula reports whether a spreadsheet would compute a text. It reads numbers with a sign as numbers.
func IsFormula(text string) bool {
	switch start := strings.TrimLeft(text, " "); {
	case start == "" || !strings.Contains("=+-@\t\r", start[:1]):
		return false
	case start[0] == '+' || start[0] == '-':
		_, err := strconv.ParseFloat(start, 64)
		return err != nil || strings.Trim(start, "+-.eE0123456789") != ""
	}
	return true
}
