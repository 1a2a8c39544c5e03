/** Returns the host name of the simulated broker with this number. */
export const nodeName = (number: number): string => `node${number}`;
export const PORT = 9092;
export const PEER_PORT = 9093;
export const ADMIN_PORT = 9644;
export const REGISTRY_PORT = 8081;
export const clientName = (number: number): string => `client${number}`;
/** Port of the listener with logins, in runs that have one. */
export const LOGIN_PORT = 9094;
