package amqp

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// A handshake exchanges protocol headers and logs the client in, with or without SASL.
type handshake struct {
	conn  net.Conn
	input *input
	auth  *auth.Authenticator

	login   *auth.Login
	refusal error // reported later in a close frame, because clients show its text but not SASL's
}

// run performs the handshake. If it returns nil, AMQP frames follow, and either login or refusal is set.
func (h *handshake) run() error {
	header, err := h.input.take(codec.HeaderSize)
	if string(header) == codec.ProtocolSASL {
		if err = h.sasl(); err == nil {
			header, err = h.input.take(codec.HeaderSize)
		}
	} else if string(header) == codec.ProtocolAMQP {
		h.authenticate("", "")
	}
	if err != nil {
		return err
	}
	if err := write(h.conn, []byte(codec.ProtocolAMQP)); err != nil || string(header) == codec.ProtocolAMQP {
		return err
	}
	return fmt.Errorf("the protocol header %q is not that of AMQP 1.0", header)
}

func (h *handshake) authenticate(name, password string) {
	h.login, h.refusal = h.auth.Login(auth.Credentials{
		Protocol: destinations.AMQP, Remote: h.conn.RemoteAddr().String(), Name: name, Password: password,
	})
}

func (h *handshake) sasl() error {
	name, password, err := h.credentials()
	if err == nil {
		h.authenticate(name, password)
		if !errors.Is(h.refusal, auth.ErrDenied) {
			return h.send(&codec.SASLOutcome{Code: codec.SASLOK})
		}
		err = h.refusal
	}
	reason := []byte(shorten(err.Error(), codec.MinFrameSize))
	return errors.Join(err, h.send(&codec.SASLOutcome{Code: codec.SASLDenied, Data: reason}))
}

func (h *handshake) credentials() (name, password string, err error) {
	if err := write(h.conn, []byte(codec.ProtocolSASL)); err != nil {
		return "", "", err
	}
	var choice codec.SASLInit
	err = h.ask(&codec.SASLMechanisms{Mechanisms: codec.NewSymbols("PLAIN", "ANONYMOUS")}, &choice)
	if err != nil || choice.Mechanism == "ANONYMOUS" {
		return "", "", err
	}
	if choice.Mechanism != "PLAIN" {
		return "", "", fmt.Errorf("the SASL mechanism must be PLAIN or ANONYMOUS, got %.40q", choice.Mechanism)
	}
	answer := codec.SASLResponse{Response: choice.Response}
	if len(answer.Response) == 0 {
		if err := h.ask(&codec.SASLChallenge{}, &answer); err != nil {
			return "", "", err
		}
	}
	parts := strings.SplitN(string(answer.Response), "\x00", 3)
	if len(parts) != 3 || parts[0] != "" && parts[0] != parts[1] {
		return "", "", errors.New("SASL PLAIN needs a user name and a password, and cannot act as another user")
	}
	return parts[1], parts[2], nil
}

func (h *handshake) send(body codec.Composite) error {
	return write(h.conn, codec.AppendFrame(nil, codec.FrameSASL, 0, body))
}

func (h *handshake) ask(question, answer codec.Composite) error {
	if err := h.send(question); err != nil {
		return err
	}
	f, err := h.input.next(codec.FrameSASL)
	if err != nil {
		return err
	}
	return codec.Decode(f.Body, answer)
}
