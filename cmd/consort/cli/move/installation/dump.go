package installation

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

var (
	copyLine   = lazyregexp.New(`^COPY (?:\S+\.)?"?(\w+)"? \(([\w", ]+)\) FROM stdin;$`)
	copyEscape = lazyregexp.New(`\\(?:[0-7]{1,3}|x[0-9A-Fa-f]{1,2}|.)`)
)

// loadDump stores the rows in the plain output of pg_dump. No statement of the dump is run.
func (db *database) loadDump(ctx context.Context, r *bufio.Reader) error {
	switch start, _ := r.Peek(5); {
	case string(start) == "PGDMP":
		return errors.New(`is a dump in the custom format; convert it with "pg_restore -f opus.sql FILE"`)
	case strings.HasPrefix(string(start), "\x1f\x8b"):
		return errors.New("is compressed; unpack it with gunzip")
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	d := dump{tx: tx, lines: bufio.NewScanner(usertext.NewReader(r))}
	d.lines.Buffer(nil, maxText)
	if err := d.load(ctx); err != nil {
		return err
	}
	return tx.Commit()
}

type dump struct {
	tx    *sql.Tx
	lines *bufio.Scanner
	line  int
}

func (d *dump) next() (string, error) {
	if !d.lines.Scan() {
		if err := d.lines.Err(); err != nil {
			return "", fmt.Errorf("line %d: %w", d.line+1, err)
		}
		return "", io.EOF
	}
	d.line++
	return d.lines.Text(), nil
}

func (d *dump) load(ctx context.Context) error {
	var begun, complete bool
	for {
		line, err := d.next()
		line = strings.TrimSpace(line)
		m := copyLine.FindStringSubmatch(line)
		switch {
		case errors.Is(err, io.EOF) && !begun:
			return errors.New("is neither a SQLite database nor the plain output of pg_dump")
		case errors.Is(err, io.EOF) && !complete:
			return errors.New("the dump is not complete; run pg_dump again")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case strings.HasPrefix(line, "-- PostgreSQL database dump"):
			begun, complete = true, strings.HasSuffix(line, "complete")
		case strings.HasPrefix(line, "INSERT INTO ") && begun:
			return fmt.Errorf("line %d is an INSERT; run pg_dump without --inserts and --column-inserts", d.line)
		case strings.HasPrefix(line, "INSERT INTO "):
			return errors.New(`is text, not a SQLite database; create one with "sqlite3 opus.db < FILE"`)
		case m != nil:
			if err := d.copyRows(ctx, m[1], strings.Split(strings.ReplaceAll(m[2], `"`, ""), ",")); err != nil {
				return err
			}
		}
	}
}

// copyRows reads the rows after a line COPY. It skips those of other tables.
func (d *dump) copyRows(ctx context.Context, table string, columns []string) error {
	var insert *sql.Stmt
	if _, wanted := tables[table]; wanted {
		for i, name := range columns {
			columns[i] = `"` + strings.TrimSpace(name) + `" TEXT`
		}
		_, err := d.tx.ExecContext(ctx, "CREATE TABLE "+table+" ("+strings.Join(columns, ",")+")")
		if err != nil {
			return fmt.Errorf("line %d: %w; dump only the database of OPUS", d.line, err)
		}
		insert, err = d.tx.PrepareContext(ctx, "INSERT INTO "+table+" VALUES (?"+strings.Repeat(",?", len(columns)-1)+")")
		if err != nil {
			return err
		}
		defer insert.Close()
	}
	for {
		line, err := d.next()
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("the dump ends within the table %s; run pg_dump again", table)
		} else if err != nil || line == `\.` {
			return err
		} else if insert == nil {
			continue
		}
		var cells []any
		for cell := range strings.SplitSeq(line, "\t") {
			cells = append(cells, sql.NullString{String: unescape(cell), Valid: cell != `\N`})
		}
		if len(cells) != len(columns) {
			return fmt.Errorf("line %d has %d values, but the table %s has %d columns", d.line, len(cells), table, len(columns))
		}
		if _, err := insert.ExecContext(ctx, cells...); err != nil {
			return err
		}
	}
}

// unescape reads a value in the text format of COPY.
func unescape(cell string) string {
	if !strings.Contains(cell, `\`) {
		return cell
	}
	return copyEscape.ReplaceAllStringFunc(cell, func(escape string) string {
		digits, base := escape[1:], 8
		if hex, ok := strings.CutPrefix(digits, "x"); ok {
			digits, base = hex, 16
		}
		if n, err := strconv.ParseUint(digits, base, 16); err == nil {
			return string([]byte{byte(n)})
		}
		if i := strings.Index("bfnrtv", escape[1:]); i >= 0 {
			return "\b\f\n\r\t\v"[i : i+1]
		}
		return escape[1:]
	})
}
