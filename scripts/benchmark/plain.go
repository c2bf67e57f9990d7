package main

import (
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/gofiber/fiber/v2"
)

// plainCommand, as the first argument, makes this program a plain server.
const plainCommand = "serve-plain"

// startPlain starts a Fiber server that answers every request for a job with the same body. Like the coordinator, it is
// a process of its own.
func (b *bench) startPlain(body []byte) (*server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var address string
	p, err := startProcess(b.dir, &address, self, plainCommand, string(body))
	return &server{process: p, address: strings.TrimSpace(address)}, err
}

// servePlain prints its address, and answers until the process is ended.
func servePlain(body []byte) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	app := fiber.New(fiber.Config{DisableStartupMessage: true})
	app.Get("/rest/:name/:id", func(c *fiber.Ctx) error {
		c.Set(fiber.HeaderContentType, "text/xml; charset=utf-8")
		return c.Send(body)
	})
	return app.Listener(l)
}
