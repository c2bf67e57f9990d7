package gossip

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"consort/coordinator/peer"
)

const (
	callPacket     = "member/packet"
	streamProtocol = "consort-gossip/1"
	sendTimeout    = 3 * time.Second
)

// unusedAddress is the address of all nodes for memberlist, which knows no host names. The real one is in the name.
var unusedAddress = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}

var errNoName = errors.New("gossip needs the name of its receiver")

// transport carries the gossip over the peer port. So operators open only one TCP port between the nodes.
type transport struct {
	ctx     context.Context // ends with the gossip
	port    *peer.Port
	packets chan *memberlist.Packet
	streams chan net.Conn
}

func newTransport(ctx context.Context, port *peer.Port) *transport {
	t := &transport{ctx: ctx, port: port, packets: make(chan *memberlist.Packet, 64), streams: make(chan net.Conn)}
	port.Handle(callPacket, t.receivePacket)
	port.HandleStreams(streamProtocol, t.receiveStream)
	return t
}

func (t *transport) receivePacket(_ context.Context, _ string, data []byte) ([]byte, error) {
	select {
	case t.packets <- &memberlist.Packet{Buf: data, From: unusedAddress, Timestamp: time.Now()}:
	default: // packets may be lost
	}
	return nil, nil
}

// receiveStream gives a connection to memberlist, and waits until that has closed it.
func (t *transport) receiveStream(_ context.Context, _ string, c net.Conn) {
	ctx, done := context.WithTimeout(t.ctx, 2*sendTimeout)
	defer done()
	select {
	case t.streams <- stream{c, done}:
		<-ctx.Done()
	case <-ctx.Done():
	}
}

// stream is a connection that is closed when a context ends.
type stream struct {
	net.Conn
	done context.CancelFunc
}

func (s stream) Close() error {
	s.done()
	return nil
}

// WriteToAddress sends a packet. It does not wait, and the packet may be lost.
func (t *transport) WriteToAddress(data []byte, to memberlist.Address) (time.Time, error) {
	_, address := peer.Split(to.Name)
	go func() {
		ctx, cancel := context.WithTimeout(t.ctx, sendTimeout)
		defer cancel()
		_, _ = t.port.Call(ctx, address, callPacket, data)
	}()
	return time.Now(), nil
}

func (t *transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	_, address := peer.Split(to.Name)
	ctx, done := context.WithTimeout(t.ctx, timeout)
	c, err := t.port.OpenStream(ctx, address, streamProtocol)
	if err != nil {
		done()
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	return stream{c, done}, nil
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return unusedAddress.IP, unusedAddress.Port, nil
}

func (t *transport) PacketCh() <-chan *memberlist.Packet                 { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn                           { return t.streams }
func (t *transport) Shutdown() error                                     { return nil }
func (t *transport) WriteTo([]byte, string) (time.Time, error)           { return time.Time{}, errNoName }
func (t *transport) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errNoName }
