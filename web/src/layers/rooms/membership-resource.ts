import type { Resource, Slot } from "../../base/resource.ts";
import type { Membership, Settings } from "./membership.ts";
import type { SavedJoin, SavedMembership } from "./saved-membership.ts";

// A longer list of present and former members is stored only before hibernation, because each commit compares it.
const maxListed = 256;

/** The membership that a join continues. Any other of the previous instance is ended. */
export function takeSaved(slot: Slot<SavedJoin>, settings: Settings): SavedMembership | undefined {
  const { check, state, membership } = slot.saved ?? {};
  if (!membership || !canContinue(settings) || check !== settings.secret?.check) {
    slot.discard();
    return undefined;
  }
  const { registration, roster } = membership;
  registration.lostAt ??= slot.lostAt;
  if (state !== JSON.stringify(settings.state)) {
    roster.self = { ...roster.self, state: settings.state };
    registration.unsaved = true;
  }
  return membership;
}

export function resourceOf(membership: Membership, settings: Settings): Resource<SavedJoin> {
  const { roster, events, publisher, registration } = membership;
  const join = { check: settings.secret?.check, state: JSON.stringify(settings.state) };
  return {
    address: roster.self.id,
    ended: () => membership.done,
    busy: () => !canContinue(settings) || events.busy || publisher.pending > 0,
    save(idle) {
      const continues = canContinue(settings) && roster.announcing && !membership.ended;
      const affordable = idle || roster.size <= maxListed;
      return { ...join, membership: continues && affordable ? membership.save() : undefined };
    },
    ending: () => ({ to: registration.locator.address, value: { do: "leave", lost: publisher.pending > 0 } }),
  };
}

// A timeout promises that the others notice an interruption. A provider's document is not saved.
function canContinue({ timeout, provider }: Settings): boolean {
  return !timeout && !provider;
}
