package destinations

import "time"

// TURNServer is an external TURN server that shares a secret with the node, such as coturn with use-auth-secret. The
// node keeps the secret, and gives each client credentials that expire.
type TURNServer struct {
	URLs       []string      `yaml:"urls"`       // such as turn:turn.example.org:3478
	Secret     string        `yaml:"secret"`     // set either Secret or SecretFile
	SecretFile string        `yaml:"secretFile"` // file with the secret; read again at each reload
	Lifetime   time.Duration `yaml:"lifetime"`   // of the credentials; default 24 h, at least 1 min
}
