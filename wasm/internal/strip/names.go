package strip

// Names returns module unchanged. It remains for programs that were written against 0.5.0 or earlier, where it removed
// the standard library's names. compat(0.5.0)
func Names(module []byte) ([]byte, error) {
	if _, _, err := open(module); err != nil {
		return nil, err
	}
	return module, nil
}
