/** Names the `terraform_data` resources that record the environment's waivers. Their input is the waiver. */
export const WAIVER_RESOURCE_PREFIX = "waiver_";

export const isWaiverAddress = (address: string): boolean =>
  address.startsWith(`terraform_data.${WAIVER_RESOURCE_PREFIX}`);
