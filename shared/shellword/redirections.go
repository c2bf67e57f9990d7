package shellword

// Redirections returns the end of a command, as in " <input.dat >table.dat". Each path can be "".
func Redirections(stdin, stdout string, quote func(string) string) (text string) {
	if stdin != "" {
		text += " <" + quote(stdin)
	}
	if stdout != "" {
		text += " >" + quote(stdout)
	}
	return text
}
