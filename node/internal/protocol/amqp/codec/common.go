package codec

import "encoding/binary"

// Every message needs a transfer and a disposition in each direction, so this file has fast paths for their usual
// encodings. Any other encoding takes the general path, and FuzzCommonForms checks that both paths agree.

// commonList returns the fields of a short list with the descriptor d.
func commonList(v Value, d Descriptor) ([]byte, bool) {
	b := v.data
	if v.code != codeDescribed || len(b) < 5 || b[0] != codeSmallUlong || Descriptor(b[1]) != d || b[2] != codeList8 {
		return nil, false
	}
	return b[5:], true
}

// commonUint reads a uint or null at b[i]. It returns the index of the next field, or len(b)+1 for any other type.
func commonUint(b []byte, i int) (Optional, int) {
	if i >= len(b) {
		return Optional{}, i
	}
	switch b[i] {
	case codeUint:
		return Optional{binary.BigEndian.Uint32(b[i+1:]), true}, i + 5
	case codeSmallUint:
		return Optional{uint32(b[i+1]), true}, i + 2
	case codeUint0, codeNull:
		return Optional{0, b[i] == codeUint0}, i + 1
	}
	return Optional{}, len(b) + 1
}

// commonFlag is commonUint for a boolean.
func commonFlag(b []byte, i int) (bool, int) {
	switch {
	case i >= len(b):
		return false, i
	case b[i] >= codeNull && b[i] <= codeFalse:
		return b[i] == codeTrue, i + 1
	}
	return false, len(b) + 1
}

// DecodeTransfer is a faster Decode for a Transfer. *t must be zero.
func DecodeTransfer(v Value, t *Transfer) error {
	b, ok := commonList(v, TypeTransfer)
	handle, i := commonUint(b, 0)
	t.DeliveryID, i = commonUint(b, i)
	if ok && handle.Set && i < len(b) && b[i] == codeBinary8 {
		end := i + 2 + int(b[i+1])
		t.Handle = handle.N
		t.DeliveryTag = b[i+2 : end : end]
		t.MessageFormat, i = commonUint(b, end)
		t.Settled, i = commonFlag(b, i)
		t.More, i = commonFlag(b, i)
		if i == len(b) {
			return nil
		}
	}
	return Decode(v, t)
}

// DecodeDisposition is a faster Decode for a Disposition. *d must be zero.
func DecodeDisposition(v Value, d *Disposition) error {
	if b, ok := commonList(v, TypeDisposition); ok && len(b) > 0 && b[0] == codeTrue {
		first, i := commonUint(b, 1)
		d.Last, i = commonUint(b, i)
		d.Settled, i = commonFlag(b, i)
		if first.Set && i < len(b) {
			d.Receiver = true
			d.First = first.N
			d.State = Trusted(b[i:])
			return nil
		}
	}
	return Decode(v, d)
}

// TransferOverhead is the size of a frame from AppendTransfer, without its payload.
const TransferOverhead = HeaderSize + 25

// AppendTransfer appends a transfer frame up to its payload of size bytes. The delivery's tag is its id.
func AppendTransfer(b []byte, channel uint16, handle, id uint32, settled, more bool, size int) []byte {
	order := binary.BigEndian
	b = order.AppendUint32(b, uint32(TransferOverhead+size))
	b = order.AppendUint16(append(b, HeaderSize/4, FrameAMQP), channel)
	const listSize, fieldCount = 20, 6
	b = append(b, codeDescribed, codeSmallUlong, byte(TypeTransfer), codeList8, listSize, fieldCount)
	b = order.AppendUint32(append(b, codeUint), handle)
	b = order.AppendUint32(append(b, codeUint), id)
	b = order.AppendUint32(append(b, codeBinary8, 4), id)
	return AppendBool(AppendBool(append(b, codeUint0), settled), more)
}

// AppendHeader is Append with a fast path for an empty Header.
func AppendHeader(b []byte, h *Header) []byte {
	if *h == (Header{}) {
		return append(b, codeDescribed, codeSmallUlong, byte(TypeHeader), codeList0)
	}
	return Append(b, h)
}
