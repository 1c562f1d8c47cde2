// Package delivery defines message options that only this module's own protocols may use.
package delivery
