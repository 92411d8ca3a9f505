import { expect, test } from "vitest";
import { printExact } from "../format/exact";
import { parseAddress } from "./address";

const read = (inputText: string) => {
  const addressFields = parseAddress(inputText);
  return addressFields && (JSON.parse(printExact(addressFields)) as unknown);
};

test("parses a full URL and leaves a host name unchanged", () => {
  expect(read(" postgres://ann:a%40b@db.example.com:6432/shop?sslmode=require ")).toEqual({
    host: "db.example.com",
    port: 6432,
    user: "ann",
    password: "a@b",
    dbname: "shop",
    sslmode: "require",
  });
  expect(read("mysql://db")).toEqual({ host: "db" });
  for (const inputText of ["db.example.com", "postgres://", "postgres://a:b:c/d", "postgres://%ff@db"])
    expect(read(inputText)).toBeUndefined();
});
