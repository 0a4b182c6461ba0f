-- A synthetic table with the columns that ClickBench's queries name. $rows is its number of rows.
-- skewed() prefers small numbers, as web traffic prefers a few sites, pages and phrases.
CREATE MACRO pick(i, salt, n) AS (hash(i, salt) % n::UBIGINT)::BIGINT;
CREATE MACRO skewed(i, salt, n) AS floor(pow(n, pick(i, salt, 1000000) / 1000000))::BIGINT - 1;
CREATE MACRO wide(i, salt) AS (hash(i, salt) >> 1)::BIGINT;
CREATE MACRO address(page) AS ['http://', 'https://www.'][1 + page % 2] || CASE WHEN page % 997 = 5 THEN 'google' ELSE 'site' || skewed(page, 1, 2000) END
    || '.example/catalog/' || pick(page, 2, 300) || '/' || left(md5(page::TEXT) || md5(page::TEXT || 'x'), 8 + pick(page, 3, 56)) || '?page=' || page;

CREATE TABLE hits AS
SELECT
    wide(i, 1) AS WatchID,
    CASE WHEN person = 77 THEN 435090932899640449 ELSE wide(person, 2) END AS UserID,
    (pick(person, 3, 4000000000) - 2000000000)::INTEGER AS ClientIP,
    skewed(person, 4, 4000)::INTEGER AS RegionID,
    counter::INTEGER AS CounterID,
    moment AS EventTime,
    moment::DATE AS EventDate,
    CASE WHEN page % 211 = 3 THEN 'Google ' ELSE '' END || 'Каталог товаров, страница ' || page // 2 || repeat(' - offers', pick(page // 2, 5, 6)) AS Title,
    address(page) AS URL,
    CASE WHEN page < 10 THEN 2868770270353813622 ELSE wide(page, 6) END AS URLHash,
    CASE WHEN pick(i, 7, 5) = 0 THEN '' ELSE address(referring) END AS Referer,
    CASE WHEN referring = 0 THEN 3594120000172545465 ELSE wide(referring, 6) END AS RefererHash,
    CASE WHEN searched THEN 'купить недорого model ' || skewed(i, 8, $rows * 10) ELSE '' END AS SearchPhrase,
    (CASE WHEN searched THEN 1 + skewed(i, 9, 80) ELSE 0 END)::SMALLINT AS SearchEngineID,
    (CASE WHEN pick(i, 10, 150) = 0 THEN 1 + skewed(i, 11, 60) ELSE 0 END)::SMALLINT AS AdvEngineID,
    (skewed(i, 12, 10) - 1)::SMALLINT AS TraficSourceID,
    (CASE WHEN person % 18 = 0 THEN 1 + skewed(person, 13, 40) ELSE 0 END)::SMALLINT AS MobilePhone,
    CASE WHEN person % 18 = 0 THEN 'Phone ' || skewed(person, 14, 160) ELSE '' END AS MobilePhoneModel,
    (1024 + 32 * skewed(person, 15, 50))::SMALLINT AS ResolutionWidth,
    (800 + pick(person, 16, 600))::SMALLINT AS WindowClientWidth,
    (500 + pick(person, 17, 400))::SMALLINT AS WindowClientHeight,
    (pick(i, 18, 15) = 0)::SMALLINT AS IsRefresh,
    (pick(i, 19, 14) = 0)::SMALLINT AS IsLink,
    (pick(i, 20, 150) = 0)::SMALLINT AS IsDownload,
    (pick(i, 21, 12) = 0)::SMALLINT AS DontCountHits
FROM (
    SELECT i, pick(i, 22, $rows // 6) AS person, 62 + skewed(i, 23, 6000) AS counter, skewed(i, 24, $rows * 10) AS page,
        skewed(i, 25, $rows * 10) AS referring, pick(i, 26, 8) = 0 AS searched,
        TIMESTAMP '2013-07-02' + to_seconds(pick(i, 27, 30 * 86400)) AS moment
    FROM range($rows) t(i)
)
ORDER BY CounterID, EventDate, UserID, EventTime;
