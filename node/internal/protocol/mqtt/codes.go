package mqtt

import (
	"errors"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/runtime/address"
)

// codeOf returns the MQTT 5 reason code for an error.
func codeOf(err error) packets.Code {
	var code packets.Code
	var refused *address.DestinationError
	switch {
	case errors.As(err, &code):
		return code
	case errors.Is(err, auth.ErrExpired):
		return packets.ErrMaxConnectTime
	case errors.Is(err, auth.ErrDenied):
		return packets.ErrNotAuthorized
	case errors.Is(err, auth.ErrDraining):
		return packets.ErrServerShuttingDown
	case errors.Is(err, broker.ErrFull), backpressure.Passing(err), isLimit(err):
		return packets.ErrQuotaExceeded
	case !errors.As(err, &refused):
		return packets.ErrUnspecifiedError
	}
	switch {
	case refused.Denied():
		return packets.ErrNotAuthorized
	case refused.Code == address.MalformedName:
		return packets.ErrTopicNameInvalid
	case refused.Detail == "wildcard-anycast":
		return packets.ErrWildcardSubscriptionsNotSupported
	}
	return packets.ErrImplementationSpecificError
}

func isLimit(err error) bool {
	_, ok := errors.AsType[*auth.LimitError](err)
	return ok
}

// connectCode returns the CONNACK code for a refused CONNECT. ok is false if no CONNACK may be sent: before MQTT 5, a
// malformed CONNECT gets no answer [MQTT-3.1.4-1].
func connectCode(err error, version byte) (code packets.Code, ok bool) {
	code = codeOf(err)
	switch {
	case errors.Is(err, auth.ErrDenied):
		code = packets.ErrBadUsernameOrPassword
	case errors.Is(err, auth.ErrDraining), errors.Is(err, auth.ErrUnavailable):
		code = packets.ErrServerUnavailable
	}
	if version == 5 {
		return code, true
	}
	switch code {
	case packets.ErrUnsupportedProtocolVersion:
		return packets.Err3UnsupportedProtocolVersion, true
	case packets.ErrClientIdentifierNotValid:
		return packets.Err3ClientIdentifierNotValid, true
	case packets.ErrServerUnavailable, packets.ErrQuotaExceeded:
		return packets.Err3ServerUnavailable, true
	case packets.ErrBadUsernameOrPassword:
		return packets.ErrMalformedUsernameOrPassword, true
	case packets.ErrNotAuthorized, packets.ErrTopicNameInvalid, packets.ErrImplementationSpecificError:
		return packets.Err3NotAuthorized, true
	}
	return code, false
}

// subackCode returns the SUBACK code for a filter that was refused with err.
func (c *connection) subackCode(err error) byte {
	if c.version < 5 {
		return packets.ErrUnspecifiedError.Code
	}
	code := codeOf(err)
	if code == packets.ErrTopicNameInvalid {
		code = packets.ErrTopicFilterInvalid
	}
	return code.Code
}
