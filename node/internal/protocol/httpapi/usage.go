package httpapi

// A userUsage is what one user stores, by quota.
type userUsage struct {
	User            string `json:"user"`
	Bytes           int    `json:"bytes"`
	SentBytes       int    `json:"sentBytes"`
	SubscribedBytes int    `json:"subscribedBytes"`
	ForOthersBytes  int    `json:"forOthersBytes"`
	QuotaBytes      int    `json:"quotaBytes,omitzero"`
}

var usageListing = listing[userUsage]{
	field: "usage",
	figures: map[string]func(userUsage) float64{
		"bytes":           func(u userUsage) float64 { return float64(u.Bytes) },
		"sentBytes":       func(u userUsage) float64 { return float64(u.SentBytes) },
		"subscribedBytes": func(u userUsage) float64 { return float64(u.SubscribedBytes) },
	},
	defaultSort: "bytes",
}

func (s *Service) listUsage(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	if refusal := usageListing.checkSort(c); refusal != nil {
		return refusal
	}
	visible, refusal := s.visibleUsers(c)
	if refusal != nil {
		return refusal
	}
	search := searchOf(c)
	page, _ := usageListing.read(s, c, c.query.Get("after"), func(add func(string, userUsage)) (summary, error) {
		for user, usage := range s.usageByUser() {
			if visible(user) && search.finds(user) {
				add(user, usage)
			}
		}
		return nil, nil
	})
	return jsonResponse(usageListing.body(page))
}

func (s *Service) usageByUser() map[string]userUsage {
	quotas := &s.options.Queues.Broker.Local().Admission().Quotas
	all := map[string]userUsage{}
	for quota, bytes := range quotas.Totals() {
		usage := all[quota.User]
		usage.User = quota.User
		usage.QuotaBytes = quotas.Limit(quota.User)
		usage.Bytes += bytes
		switch {
		case quota.ForOthers:
			usage.ForOthersBytes += bytes
		case quota.Receiver:
			usage.SubscribedBytes += bytes
		default:
			usage.SentBytes += bytes
		}
		all[quota.User] = usage
	}
	return all
}
