// Package nativewire converts between broker messages and their form in the native queue protocol, and estimates the
// size of that form. The package has no state.
package nativewire
