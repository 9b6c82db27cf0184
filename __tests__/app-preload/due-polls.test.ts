import { pollWhenDue } from "../../runtime/app-preload/due-polls";

test("polls start well within the 120 s threshold, although each is due only a minute after the last one ended", async () => {
  let [now, dueAt] = [0, 20_000];
  const starts: number[] = [];
  const poll = async () => {
    if (now < dueAt) return [];
    starts.push(now / 1_000);
    dueAt = (now += 10_000) + 60_000;
    return ["summary"];
  };
  const pause = async (ms: number) => {
    if ((now += ms) > 200_000) throw new Error("end");
  };
  await expect(pollWhenDue(poll, 60_000, pause)).rejects.toThrow("end");
  expect(starts).toEqual([30, 101, 172]);
});
