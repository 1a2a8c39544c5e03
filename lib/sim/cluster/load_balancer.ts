/**
 * Runs in which clients reach the cluster only through a TCP load balancer. All nodes advertise its address, and forward requests to each
 * other (`forwarding.listeners`).
 */
import type { Plan } from "../plan.ts";
import { Draws } from "../random.ts";

/** Host name of the load balancer. */
export const BALANCER = "balancer";
/** The knob that turns on the load balancer with the value 1. */
export const BALANCED = "clients.balanced";
/** Fraction of runs with a load balancer. */
const BALANCED_CHANCE = 0.25;

export const isBalanced = (knobs: Plan["knobs"]): boolean => knobs[BALANCED] === 1;

export const drawBalancerKnobs = (seed: number, chance = BALANCED_CHANCE): Plan["knobs"] =>
  new Draws(seed, "plan/load balancer?").chance(chance) ? { [BALANCED]: 1 } : {};
