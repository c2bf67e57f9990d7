package coordinator

import (
	"consort/coordinator/notify"
	"consort/shared/config"
)

// FileMail is the [mail] table of coordinator.toml: the server that sends notices to the owners of jobs.
type FileMail struct {
	Server       string `toml:"server"`        // host:port
	From         string `toml:"from"`          // address of the sender, with or without a name
	User         string `toml:"user"`          // at the server; empty: no login
	PasswordFile string `toml:"password_file"` // its first line is the password
	TLS          string `toml:"tls"`           // starttls, tls or none; default starttls
}

// MailConfig returns the mail server in the file, nil if there is none.
func (f *File) MailConfig() *notify.Mail { return (*notify.Mail)(f.Mail) }

// checkMail checks the [mail] table. Links in mails need public_url.
func (f *File) checkMail(path string) error {
	if f.Mail == nil {
		return nil
	}
	key, problem := f.MailConfig().Check()
	if key != "" {
		return locate(path, config.Errors{{File: path, Key: "mail." + key, Problem: problem}})
	}
	if f.PublicURL == "" {
		return locate(path, config.Errors{{File: path, Key: "mail", Problem: "needs public_url, for the links in " +
			"emails"}})
	}
	return nil
}
