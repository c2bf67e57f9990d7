package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
)

// Login is what OPUS knows a caller by.
type Login struct{ Name, Token string }

// Account is a caller that OPUS has seen.
type Account struct {
	Login
	Roles    []string // names of codes, or "all"
	Listed   bool     // in the table of users; otherwise only jobs name it
	Disabled bool
	Jobs     int
	Password bool // it could log in on the pages of OPUS
}

// Accounts returns the rows of the table of users, oldest first, and then the other owners of jobs.
func (in *Installation) Accounts(ctx context.Context) ([]*Account, error) {
	var all []*Account
	byLogin := map[Login]*Account{}
	account := func(name, token string) *Account {
		login := Login{name, token}
		if byLogin[login] == nil {
			byLogin[login] = &Account{Login: login}
			all = append(all, byLogin[login])
		}
		return byLogin[login]
	}
	err := in.db.each(ctx, "SELECT name, token, roles, active FROM users ORDER BY first_connection, rowid", nil,
		func(row []string) error {
			a := account(row[0], row[1])
			for role := range strings.SplitSeq(row[2], ",") {
				if role = strings.TrimSpace(role); role != "" {
					a.Roles = append(a.Roles, role)
				}
			}
			a.Listed, a.Disabled = true, isFalse(row[3])
			return nil
		})
	if err != nil {
		return nil, fmt.Errorf("read the users: %w", err)
	}
	err = in.db.each(ctx, "SELECT owner, owner_token FROM jobs ORDER BY consort_place", nil, func(row []string) error {
		account(row[0], row[1]).Jobs++
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the owners of jobs: %w", err)
	}
	if err := in.readPageAccounts(ctx, byLogin); err != nil {
		return nil, fmt.Errorf("read %s: %w", filepath.Join(in.root.Name(), pageAccounts), err)
	}
	return all, nil
}

// FilesBelongToNames reports whether OPUS gave a file to all accounts with the name of its owner. Late 0.6 does not.
func (in *Installation) FilesBelongToNames(ctx context.Context) (byName bool, err error) {
	const query = "SELECT count(*) = 0 FROM pragma_table_info('entities') WHERE name = 'owner_token'"
	err = in.db.QueryRowContext(ctx, query).Scan(&byName)
	return byName, err
}

func isFalse(text string) bool {
	truth, ok := parseTruth(text)
	return ok && !truth
}

const pageAccounts = "db/flask_login.db"

// readPageAccounts adds what the pages of OPUS know about accounts.
func (in *Installation) readPageAccounts(ctx context.Context, accounts map[Login]*Account) error {
	name := filepath.Join(in.work, "logins.db")
	if err := copySQLite(ctx, in.OpenFile, pageAccounts, name); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	db, err := openSQLite(name)
	if err != nil {
		return err
	}
	defer db.Close()
	return db.each(ctx, "SELECT name FROM sqlite_schema WHERE name = 'user'", nil, func([]string) error {
		return db.each(ctx, `SELECT email, token, active, password != '' FROM "user"`, nil, func(row []string) error {
			if a := accounts[Login{row[0], row[1]}]; a != nil {
				a.Disabled, a.Password = a.Disabled || isFalse(row[2]), row[3] == "1"
			}
			return nil
		})
	})
}
