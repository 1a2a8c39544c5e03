/** Types that the commands of both group protocols use. */

/** Identifies a request, so that a reply can be matched to it even if a later call to the state machine returns that reply. */
export type RequestId = number;

export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}
