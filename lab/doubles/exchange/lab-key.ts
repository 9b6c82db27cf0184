/** The API key that the exchange double accepts by default. It is no secret, and is valid nowhere else. */
export const LAB_EXCHANGE_KEY = {
  apiKey: "api-key-of-the-exchange-double",
  secretKey: "secret-key-of-the-exchange-double",
} as const;
