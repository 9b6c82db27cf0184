/** Double of the app's scripts/bingx-full-backfill.ts. It fetches nothing, and lasts until SIGUSR2 or for ten minutes. */
console.log(`double of the full backfill: ${process.env.BINGX_MARKET_DATA_PAIRS}`);
process.on("SIGUSR2", () => process.exit(0));
setTimeout(() => process.exit(0), 600_000);
