-- A double of the app's writes: its five busiest tables, with similar row widths and indexes.
CREATE TABLE stamps (source text DEFAULT 'bingx_ws', created_at timestamptz DEFAULT now(), updated_at timestamptz DEFAULT now());
CREATE TABLE bingx_trades (pair text, executed_at timestamptz, id text, price float8, quantity float8, LIKE stamps INCLUDING DEFAULTS, PRIMARY KEY (pair, id));
CREATE TABLE bingx_orderbook_snapshots (pair text, captured_at timestamptz, levels text, LIKE stamps INCLUDING DEFAULTS, PRIMARY KEY (pair, captured_at));
CREATE TABLE bingx_tickers (pair text, captured_at timestamptz, price float8, change float8, LIKE stamps INCLUDING DEFAULTS, PRIMARY KEY (pair, captured_at));
CREATE INDEX ON bingx_trades (pair, executed_at DESC);
CREATE INDEX ON bingx_orderbook_snapshots (pair, captured_at DESC);
CREATE INDEX ON bingx_tickers (pair, captured_at DESC);
CREATE TABLE bingx_mark_index_prices (LIKE bingx_tickers INCLUDING ALL);
CREATE TABLE bingx_candles (id int PRIMARY KEY, close float8, open_time timestamptz DEFAULT '2021-01-01', LIKE stamps INCLUDING DEFAULTS) WITH (fillfactor = 30);
INSERT INTO bingx_candles SELECT generate_series(1, 112);

-- Inserts the rows of one flush of the worker, for each multiple of `every` seconds in (since, until].
CREATE PROCEDURE ingest(since float8, until float8, every float8) LANGUAGE sql AS $$
  WITH quotes AS (
    SELECT 'P' || n || 'X-USDT' AS pair, tick, to_timestamp(tick * every) AS at, round((n * 1000 + random() * 9)::numeric, 2) AS price
    FROM generate_series(floor(since / every)::bigint + 1, floor(until / every)::bigint) tick, generate_series(1, 8) n ORDER BY tick, n
  ),
  trades AS (INSERT INTO bingx_trades SELECT pair, at + n * interval '0.5 s', 3000000000 + tick * 2 + n, price, tick % 10 FROM quotes, generate_series(0, 1) n ORDER BY tick, n),
  books AS (INSERT INTO bingx_orderbook_snapshots SELECT pair, at, (SELECT json_agg(ARRAY[(price + n * 0.41)::text, n || '.50']) FROM generate_series(0, 9) n) FROM quotes),
  tickers AS (INSERT INTO bingx_tickers SELECT pair, at, price, price % 100 FROM quotes)
  INSERT INTO bingx_mark_index_prices SELECT pair, at, price, round(price) FROM quotes
$$;

-- Updates the open candles until the WAL reaches a position. Most of the app's WAL comes from such updates.
CREATE PROCEDURE update_candles(until pg_lsn) LANGUAGE plpgsql AS $$
BEGIN
  LOOP
    UPDATE bingx_candles SET close = round(random() * 900) / 100, updated_at = now();
    COMMIT;
    EXIT WHEN pg_current_wal_insert_lsn() >= until;
  END LOOP;
END $$;
