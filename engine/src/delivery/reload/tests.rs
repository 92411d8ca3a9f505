use super::*;

#[test]
fn i3_a_fix_gives_a_parked_key_its_share_of_a_split_message() {
    // Key 7 is parked with its second part. Its first part, and that of key 8, are delivered.
    let share = |new_keys: &[u64]| share_by_key(&[2], &[7, 8, 7], new_keys);

    assert_eq!(share(&[7, 8, 7]), [2]);
    assert_eq!(share(&[7, 7, 8]), [1], "reordered");
    assert_eq!(share(&[8]), [0; 0], "filtered out");
    assert_eq!(share(&[8, 7]), [1], "either part may be left");
    assert_eq!(share(&[9, 8, 9]), [0, 2], "renamed");
    assert_eq!(share(&[8, 8, 8]), [0, 1, 2], "merged");
}
